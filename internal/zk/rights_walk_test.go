package zk

import (
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// With these, the tests of rights can run against another server. A real ZooKeeper has to do what the tables say.
var (
	rightsAt   = flag.String("rights.at", "", "the address of a server with nothing in it whose super user is "+rootPassword+", to go through the rights there")
	rightsReal = flag.Bool("rights.real", false, "that server is a real ZooKeeper")
)

// rights tests all cells of the matrix of requests, callers and access lists.
type rights struct {
	t    *testing.T
	dial func(ip string) *client
	// put has an etcd client make a znode; nil where there is none.
	put func(path string)
	// control is the super user, which makes the znodes. callers are those that send the requests.
	control *client
	callers []rightsCaller
	cells   int
	wrong   map[string][]string
}

// rightsCaller is a kind of caller.
type rightsCaller struct {
	name, ip string
	// password is the name and password that the caller has proven; empty for none.
	password string
	client   *client
}

// rightsList is a kind of access list.
type rightsList struct {
	name    string
	entries []jute.ACL
	// has is what each caller may do; all stands for the others.
	has map[string]command.Permission
	// names says that the list has digests, which not every caller may see.
	names bool
	// put says that an etcd client made the znode.
	put bool
}

const (
	here, elsewhere = "127.0.0.1", "127.0.0.2"
	all             = "all"
)

func newRights(t *testing.T, dial func(ip string) *client) *rights {
	r := &rights{t: t, dial: dial, wrong: map[string][]string{}}
	r.control = r.login(rightsCaller{ip: here, password: rootPassword})
	r.control.auth("tom:tom") // for lists of auth
	r.callers = []rightsCaller{{name: "nobody", ip: here}, {name: "neighbour", ip: elsewhere}, {name: "super", ip: here, password: rootPassword}}
	for _, name := range []string{"eve", "tom", "reader", "writer", "creator", "deleter", "admin"} {
		r.callers = append(r.callers, rightsCaller{name: name, ip: here, password: name + ":" + name})
	}
	for i := range r.callers {
		r.callers[i].client = r.login(r.callers[i])
	}
	return r
}

// login opens a session for a caller.
func (r *rights) login(who rightsCaller) *client {
	r.t.Helper()
	c := r.dial(who.ip)
	c.login(&jute.ConnectRequest{TimeoutMS: 1 << 30, Password: make([]byte, 16), HasReadOnly: true})
	if who.password != "" {
		c.auth(who.password)
	}
	return c
}

// lists returns the kinds of access lists, shut first.
func (r *rights) lists() []rightsList {
	digest := func(name string, perms command.Permission) jute.ACL {
		return jute.ACL{Perms: int32(perms), Scheme: "digest", ID: auth.Digests{}.Identity(name + ":" + name).ID}
	}
	each := map[string]command.Permission{
		"tom": command.PermAll, "reader": mayRead, "writer": mayWrite, "creator": mayCreate, "deleter": mayDelete, "admin": mayAdmin,
	}
	var entries []jute.ACL
	for name, perms := range each {
		entries = append(entries, digest(name, perms))
	}
	lists := []rightsList{
		{name: "shut", entries: []jute.ACL{digest("owner", command.PermAll)}, names: true},
		{name: "world", entries: open, has: map[string]command.Permission{all: command.PermAll}},
		{name: "auth", entries: []jute.ACL{{Perms: 31, Scheme: "auth"}}, has: map[string]command.Permission{"tom": command.PermAll}, names: true},
		{name: "digest", entries: entries, has: each, names: true},
		{name: "ip", entries: []jute.ACL{{Perms: 31, Scheme: "ip", ID: elsewhere}}, has: map[string]command.Permission{"neighbour": command.PermAll}},
	}
	if r.put != nil {
		lists = append(lists, rightsList{name: "of etcd", entries: open, has: lists[1].has, put: true})
		lists = append(lists, rightsList{name: "etcd's tom", entries: []jute.ACL{{Perms: 31, Scheme: "etcd", ID: "tom"}}})
	}
	return lists
}

// permissions is what a list lets a caller do.
func (l *rightsList) permissions(caller string) command.Permission {
	if caller == "super" {
		return command.PermAll
	}
	return l.has[caller] | l.has[all]
}

// moment is how the access list of a znode changes. The znode is made with the first list, read under the second and
// written under the third.
type moment struct {
	name  string
	lists [3]*rightsList
}

// walk goes through all cells.
func (r *rights) walk() {
	defer r.report()
	lists := r.lists()
	shut := &lists[0]
	for i := range lists {
		l := &lists[i]
		for _, m := range []moment{
			{"always", [3]*rightsList{l, l, l}},
			{"no more", [3]*rightsList{l, shut, shut}},
			{"no more when it happens", [3]*rightsList{l, l, shut}},
			{"now", [3]*rightsList{shut, l, l}},
			{"not before it happens", [3]*rightsList{shut, shut, l}},
		} {
			if m.name == "always" || l.has != nil { // else there is nothing to lose
				r.moment(i, m)
			}
		}
	}
	r.last(lists[1])
}

// report prints the faults, each kind once.
func (r *rights) report() {
	for what, who := range r.wrong {
		r.t.Errorf("%s, in %d cells:\n  %s", what, len(who), strings.Join(who[:min(len(who), 8)], "\n  "))
	}
	r.t.Logf("%d cells", r.cells)
}

// last has every caller send the requests that end a connection, for znodes with an access list.
func (r *rights) last(l rightsList) {
	for i := range r.callers {
		for j := range lastRights("") {
			node := fmt.Sprintf("/last-%d-%d", i, j)
			r.make([]string{node}, &l)
			c := cell{requestRight: lastRights(node)[j], node: node}
			own := r.login(r.callers[i])
			own.sendAs(1, c.op, c.body)
			if c.theirs != "" && *rightsReal {
				own.sendAs(2, jute.OpCloseSession, nil) // there the connection goes on
			}
			c.got = own.rest()
			r.judge(&c, r.callers[i].name, moment{"at the end", [3]*rightsList{&l, &l, &l}})
		}
	}
}

// cell is one request of one caller.
type cell struct {
	requestRight
	node string
	got  string
}

// moment has every caller send every request, for one change of access lists.
func (r *rights) moment(number int, m moment) {
	cells := make([][]cell, len(r.callers))
	var nodes, fixed []string
	requests := len(requestRights(""))
	for i := range cells {
		for j := range requests {
			node := fmt.Sprintf("/%d-%s-%d-%d", number, strings.ReplaceAll(m.name, " ", "-"), i, j)
			c := cell{requestRight: requestRights(node)[j], node: node}
			if c.at != "" {
				c.node = c.at
				fixed = append(fixed, c.at)
			} else {
				nodes = append(nodes, node)
			}
			cells[i] = append(cells[i], c)
		}
	}
	r.make(nodes, m.lists[0])
	if m.lists[1] != m.lists[0] {
		r.guard(nodes, m.lists[1])
	}
	r.guard(fixed[:1], m.lists[1])
	for i := range cells {
		r.ask(&r.callers[i], cells[i])
	}
	if m.lists[2] != m.lists[1] {
		r.guard(nodes, m.lists[2])
	}
	r.write(nodes, m.lists[2])
	for i := range cells {
		r.callers[i].client.hear(cells[i])
		for j := range cells[i] {
			r.judge(&cells[i][j], r.callers[i].name, m)
		}
	}
}

// judge compares the outcome of a cell with its row.
func (r *rights) judge(c *cell, caller string, m moment) {
	r.cells++
	has := m.lists[1].permissions(caller)
	want := ""
	switch {
	case c.wants != 0 && has&c.wants == 0:
		want = fmt.Sprint(jute.CodeNoAuth)
	default:
		want = fmt.Sprint(c.answer)
		if c.op == jute.OpGetACL && m.lists[1].names && has&mayAdmin == 0 {
			want += " without digests"
		}
		if c.knows != "" {
			want += " " + c.knows
		}
		if c.tells != "" && m.lists[2].permissions(caller)&mayRead != 0 {
			want += " " + c.tells
		}
	}
	if m.name == "at the end" {
		want += " end"
	}
	if c.theirs != "" && *rightsReal {
		want = c.theirs
	}
	if got := strings.ReplaceAll(c.got, c.node, "$"); got != want {
		what := fmt.Sprintf("request %d %+v", c.op, c.body)
		switch c.body.(type) {
		case many, raw:
			what = fmt.Sprintf("request %d %q", c.op, c.body.Append(nil))
		}
		what = fmt.Sprintf("%s: got %q, want %q", strings.ReplaceAll(what, c.node, "$"), got, want)
		r.wrong[what] = append(r.wrong[what], caller+" "+m.name+" "+m.lists[0].name+"/"+m.lists[2].name)
	}
}

// make makes the znodes. Each has a child that is open to every caller.
func (r *rights) make(nodes []string, l *rightsList) {
	var batch []requestRight
	for _, node := range nodes {
		if l.put {
			r.put(node)
		} else {
			batch = append(batch, requestRight{op: jute.OpCreate, body: &jute.CreateRequest{Path: node, ACL: l.entries}})
		}
		batch = append(batch, requestRight{op: jute.OpCreate, body: create(node+"/old", "")})
	}
	r.control.must(batch)
}

// guard sets the access lists of znodes.
func (r *rights) guard(nodes []string, l *rightsList) {
	var batch []requestRight
	for _, node := range nodes {
		batch = append(batch, requestRight{op: jute.OpSetACL, body: &jute.SetACLRequest{Path: node, ACL: l.entries, Version: -1}})
	}
	r.control.must(batch)
}

// write writes znodes, and makes a child of each.
func (r *rights) write(nodes []string, l *rightsList) {
	var batch []requestRight
	for _, node := range nodes {
		batch = append(batch, requestRight{op: jute.OpSetData, body: set(node, "y")},
			requestRight{op: jute.OpCreate, body: &jute.CreateRequest{Path: node + "/new", ACL: l.entries}})
	}
	r.control.must(batch)
}

// ask sends the requests of one caller.
func (r *rights) ask(who *rightsCaller, cells []cell) {
	asked := map[int32]*cell{}
	for i := range cells {
		c := &cells[i]
		if c.first != nil {
			asked[who.client.send(c.first.op, c.first.body)] = nil
		}
		if c.op == jute.OpPing {
			asked[jute.XidPing] = c
			who.client.sendAs(jute.XidPing, c.op, c.body)
			continue
		}
		asked[who.client.send(c.op, c.body)] = c
	}
	for len(asked) > 0 {
		reply := who.client.recv()
		if reply.Xid == jute.XidNotification {
			note(cells, reply.text(r.t))
			continue
		}
		c, ok := asked[reply.Xid]
		if !ok {
			r.t.Fatalf("a reply to %d, which was not asked", reply.Xid)
		}
		delete(asked, reply.Xid)
		if c != nil {
			c.got = reply.outcome(c.op) + c.got
		}
	}
}

// note adds an event to the cell whose znode it is about.
func note(cells []cell, event string) {
	for i := range cells {
		if path := event[1:]; path == cells[i].node || strings.HasPrefix(path, cells[i].node+"/") {
			cells[i].got += " " + event
		}
	}
}

// outcome returns a reply as a cell has it.
func (r reply) outcome(op jute.OpCode) string {
	code := r.Err
	if code == 0 && (op == jute.OpMulti || op == jute.OpMultiRead) {
		var first jute.MultiHeader
		var reader jute.Reader
		reader.Reset(r.body)
		if first.Decode(&reader); first.Type == jute.OpError {
			code = first.Err
		}
	}
	if code == 0 && op == jute.OpGetACL && hidesDigests(r.body) {
		return fmt.Sprint(code, " without digests")
	}
	return fmt.Sprint(code)
}

// hidesDigests reports whether a reply to getACL has x in place of a digest.
func hidesDigests(body []byte) bool {
	var reader jute.Reader
	reader.Reset(body)
	return slices.ContainsFunc(jute.DecodeACLs(&reader), func(a jute.ACL) bool { return strings.HasSuffix(a.ID, ":x") })
}

// hear reads the events that have come.
func (c *client) hear(cells []cell) {
	c.t.Helper()
	c.sendAs(jute.XidPing, jute.OpPing, nil)
	for r := c.recv(); r.Xid != jute.XidPing; r = c.recv() {
		note(cells, r.text(c.t))
	}
}

// rest returns the answers until the end of the connection.
func (c *client) rest() string {
	var got []string
	for frame := range c.frames {
		got = append(got, fmt.Sprint(parseReply(c.t, frame).Err))
	}
	return strings.Join(append(got, "end"), " ")
}

// must sends requests that have to succeed.
func (c *client) must(batch []requestRight) {
	c.t.Helper()
	for part := range slices.Chunk(batch, 500) {
		for _, q := range part {
			c.send(q.op, q.body)
		}
		for _, q := range part {
			if r := c.recv(); r.Err != 0 {
				c.t.Fatalf("%T %+v: %d", q.body, q.body, r.Err)
			}
		}
	}
}

// addressed is a connection in memory with a remote address.
type addressed struct {
	net.Conn
	ip string
}

func (a addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(a.ip), Port: 1} }

// dialFrom connects from an address.
func (d *testServer) dialFrom(ip string) *client {
	ours, theirs := net.Pipe()
	d.pipes.in <- addressed{theirs, ip}
	d.t.Cleanup(func() { _ = ours.Close() })
	c := &client{t: d.t, socket: ours, frames: make(chan []byte, 10000)}
	go c.read()
	return c
}

// dialRights connects to another server on this machine.
func dialRights(t *testing.T, address string) func(ip string) *client {
	return func(ip string) *client {
		c := socketTo(t, address, ip)
		go c.read()
		return c
	}
}

// wordTo sends a word to another server.
func wordTo(t *testing.T, address, word string) string {
	c := socketTo(t, address, here)
	c.write([]byte(word))
	answer, err := io.ReadAll(c.socket)
	if err != nil {
		t.Fatalf("%s: %v", word, err)
	}
	return string(answer)
}

func socketTo(t *testing.T, address, ip string) *client {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}, Timeout: time.Minute}
	socket, err := dialer.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return &client{t: t, socket: socket, frames: make(chan []byte, 10000)}
}
