package sim

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkClient is a client that speaks ZooKeeper's protocol. It behaves as the Java client
// (org.apache.zookeeper.ClientCnxn):
//
//   - It has many pending requests, and pings.
//   - It leaves a member that has been silent for two thirds of the timeout.
//   - It connects to another one with its session and the last zxid that it has seen, and sets its watches again.
//   - After its session has expired it starts a new one.
//
// It has its own random source, as watchers have.
type zkClient struct {
	world *World
	name  int
	rng   *rand.Rand
	dead  bool

	session   int64
	password  []byte
	timeoutMS int64
	// users are the users that it has added to its identity. as are its identities on this connection, by the requests
	// that it has sent.
	users []string
	as    []command.Identity
	// lists are the watches that it expects to have, by their list in setWatches2.
	lists [watchLists]map[string]bool

	wire *zkConn
	// serving is true when the session is established on this connection.
	serving         bool
	heardAt, sentAt int64 // when the last frame arrived, and when the last request was sent
	// readsAgainAt is when it starts to read again.
	readsAgainAt int64
	// watchFailures counts the connections in a row that ended before the watches were set again.
	watchFailures int
	answeredAt    int64 // time of the last reply or event
	xid           int32
	open          []*zkRequest // without an answer, in order
	wrote         int

	seen sessionSeen
	told watchesTold
}

// The lists of setWatches2.
const (
	dataList = iota
	existList
	childList
	persistentList
	recursiveList
	watchLists
)

// listsOf has the lists for each type of watches (org.apache.zookeeper.Watcher.WatcherType).
var listsOf = [][]int{
	1: {childList}, 2: {dataList, existList}, 3: {dataList, existList, childList, persistentList, recursiveList},
	4: {persistentList}, 5: {recursiveList},
}

func newZKClient(w *World, name int) *zkClient {
	c := &zkClient{world: w, name: name, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x7a6b<<8|uint64(name)))}
	c.timeoutMS = c.between(2000, 6000)
	c.dropSession()
	w.after(c.between(0, second), c.work)
	w.after(c.between(0, second), c.beat)
	if c.chance(w.cfg.ClientDeath) {
		w.after(c.between(2*second, w.cfg.FaultTime), c.die)
	}
	return c
}

// die ends the client's process. Its machine may close the connection or not.
func (c *zkClient) die() {
	c.dead = true
	if c.wire != nil {
		c.leave()
	}
}

func (c *zkClient) chance(p float64) bool      { return c.rng.Float64() < p }
func (c *zkClient) between(lo, hi int64) int64 { return lo + c.rng.Int64N(hi-lo) }
func (c *zkClient) fail(format string, a ...any) {
	c.world.fail("zk%d: "+format, append([]any{c.name}, a...)...)
}
func (c *zkClient) value() string                { c.wrote++; return fmt.Sprintf("%d/%d", c.name, c.wrote) }
func (c *zkClient) timeout(part, of int64) int64 { return c.timeoutMS * millisecond * part / of }

// dropSession makes it a client without a session. It is called when the session is gone, and also when the client
// cannot set its watches again. The client may count watches that were used up by events that it never read. Then it
// sets more watches than a connection may have, and every try fails.
func (c *zkClient) dropSession() {
	c.session, c.password, c.seen, c.watchFailures = 0, make([]byte, command.PasswordSize), sessionSeen{}, 0
	for i := range c.lists {
		c.lists[i] = map[string]bool{}
	}
}

// work does one of these things, now and then: send some requests, leave the member, or start again without a session.
func (c *zkClient) work() {
	w := c.world
	if c.dead || w.now > w.cfg.FaultTime+w.cfg.HealTime-8*second {
		return
	}
	w.after(c.between(50*millisecond, second), func() { w.afterQuiet(c.work) })
	if c.serving && w.cfg.limited() && c.chance(0.2) {
		c.readsAgainAt = w.now + c.between(0, c.timeout(2, 3))
	}
	switch {
	case !c.serving || len(c.open) > 50:
	case c.chance(0.04):
		c.leave()
	case c.chance(0.04): // its process ends and is started again
		c.leave()
		c.dropSession()
	default:
		for range 1 + c.rng.IntN(8) {
			c.send(c.draw())
		}
	}
}

// beat keeps the connection and the session alive.
func (c *zkClient) beat() {
	w := c.world
	if c.dead {
		return
	}
	w.after(c.timeout(1, 12), c.beat)
	switch {
	case c.wire == nil:
		c.connect()
	case w.now-c.heardAt > c.timeout(2, 3), !c.serving && w.now-c.heardAt > c.timeout(1, 3):
		c.leave()
	case c.serving && w.now-c.sentAt > c.timeout(1, 4):
		c.send(&zkRequest{op: jute.OpPing})
	}
}

// connect asks a random member for a new session, or for the one that it has.
func (c *zkClient) connect() {
	var serving []*node
	for _, n := range c.world.nodes {
		if n.up && n.serving {
			serving = append(serving, n)
		}
	}
	if len(serving) == 0 || c.world.resting || c.world.quietUntil() > 0 {
		return
	}
	// The first ones more often, so that clients share members.
	n := serving[min(c.rng.IntN(len(serving)), c.rng.IntN(len(serving)))]
	c.wire, c.heardAt, c.sentAt = c.dial(n), c.world.now, c.world.now
	c.as = []command.Identity{{Scheme: "ip", ID: c.address().String()}}
	c.wire.send((&jute.ConnectRequest{
		LastZxidSeen: c.seen.zxid, TimeoutMS: int32(c.timeoutMS), SessionID: c.session, Password: c.password, HasReadOnly: true,
	}).Append(nil))
}

// leave closes the connection. Some clients close it without a message.
func (c *zkClient) leave() {
	if !c.chance(0.3) {
		c.wire.leave()
	}
	c.lost(c.wire)
}

// lost handles the end of a connection. The outcome of its pending requests is unknown.
func (c *zkClient) lost(l *zkConn) {
	if l != c.wire {
		return
	}
	if slices.ContainsFunc(c.open, func(r *zkRequest) bool { return r.op == jute.OpSetWatches2 }) {
		c.watchFailures++
	}
	c.wire, c.serving, c.open = nil, false, nil
	if c.world.cfg.limited() && c.watchFailures >= 5 {
		c.dropSession()
	}
}

// send sends a request.
func (c *zkClient) send(r *zkRequest) {
	switch r.op {
	case jute.OpPing:
		r.xid = jute.XidPing
	case jute.OpSetWatches2:
		r.xid = jute.XidSetWatches
	case jute.OpAuth:
		r.xid = jute.XidAuth
	default:
		c.xid++
		r.xid = c.xid
	}
	r.floor, r.as, c.sentAt = c.world.check.order.began(), c.as, c.world.now
	if id := digestOf(r.data); r.op == jute.OpAuth && !slices.Contains(c.as, id) {
		c.as, c.told.identifiedAt = append(slices.Clip(c.as), id), never
	}
	c.open = append(c.open, r)
	c.wire.send(r.encode())
}

// receive handles the frames that have arrived.
func (c *zkClient) receive(l *zkConn, frames []byte) {
	c.heardAt = c.world.now
	for len(frames) > 0 && l == c.wire && c.world.failure == nil {
		end := jute.FrameHeaderBytes + int(binary.BigEndian.Uint32(frames))
		var in jute.Reader
		in.Reset(frames[jute.FrameHeaderBytes:end])
		frames = frames[end:]
		if c.serving {
			c.take(&in)
		} else {
			c.connected(&in)
		}
	}
}

// connected handles the reply to the connect request.
func (c *zkClient) connected(in *jute.Reader) {
	var m jute.ConnectResponse
	m.Decode(in)
	if in.Err() != nil {
		c.fail("the answer to its connect request does not decode: %v", in.Err())
		return
	}
	if m.TimeoutMS == 0 {
		c.world.note("zk%d has expired", c.name)
		c.dropSession()
		c.leave()
		return
	}
	if c.session != 0 && m.SessionID != c.session {
		c.fail("asked for session %x and got %x", c.session, m.SessionID)
	}
	c.session, c.password, c.serving = m.SessionID, slices.Clone(m.Password), true
	c.told = c.world.check.events.begin(c)
	for _, user := range c.users {
		c.send(c.addAuth(user))
	}
	if again := c.watched(); again != nil {
		c.send(&zkRequest{op: jute.OpSetWatches2, again: again})
	}
}

// watched returns the watches to set again; nil if there are none.
func (c *zkClient) watched() *jute.SetWatches {
	sorted := func(list int) []string { return slices.Sorted(maps.Keys(c.lists[list])) }
	m := &jute.SetWatches{
		RelativeZxid: c.seen.zxid, Data: sorted(dataList), Exist: sorted(existList), Child: sorted(childList),
		Persistent: sorted(persistentList), PersistentRecursive: sorted(recursiveList),
	}
	if len(m.Data)+len(m.Exist)+len(m.Child)+len(m.Persistent)+len(m.PersistentRecursive) == 0 {
		return nil
	}
	return m
}

// take handles a reply or an event.
func (c *zkClient) take(in *jute.Reader) {
	c.answeredAt = c.world.now
	var h jute.ReplyHeader
	if h.Decode(in); h.Xid == jute.XidNotification {
		var m jute.WatcherEvent
		m.Decode(in)
		e := treeChange{zxid: h.Zxid, typ: watch.EventType(m.Type), path: m.Path}
		c.world.check.events.event(c, e)
		c.usedUp(e)
		return
	}
	if len(c.open) == 0 {
		c.fail("is answered, but has asked nothing")
		return
	}
	r := c.open[0]
	c.open = c.open[1:]
	a, err := r.decode(in, h)
	if err != nil {
		c.fail("the reply %+v to %+v does not decode: %v", h, r, err)
		return
	}
	c.world.check.sessions.reply(c, r, &a)
	c.world.check.events.reply(c, r, &a)
	c.world.check.bounds.watches(c, r, a.Err)
	if r.op == jute.OpSetWatches2 {
		c.watchFailures = 0
	}
	if list, ok := r.setsWatch(a.Err); ok {
		c.lists[list][r.path] = true
	}
	if r.op == jute.OpRemoveWatches && a.Err == jute.CodeOK {
		for _, list := range listsOf[r.kind] {
			delete(c.lists[list], r.path)
		}
	}
	if r.op == jute.OpCloseSession {
		c.dropSession()
		c.leave()
	}
}

// setsWatch returns the list of the watch that the request has set; false if it has set none
// (org.apache.zookeeper.ZooKeeper, the subclasses of WatchRegistration).
func (r *zkRequest) setsWatch(code jute.ErrorCode) (list int, ok bool) {
	switch {
	case r.op == jute.OpAddWatch:
		return persistentList + int(r.kind), code == jute.CodeOK
	case r.op == jute.OpExists && code == jute.CodeNoNode:
		return existList, r.watch
	case r.op == jute.OpGetChildren2:
		return childList, r.watch && code == jute.CodeOK
	}
	return dataList, r.watch && r.reads() && code == jute.CodeOK
}

// usedUp removes the watches that an event has used up (org.apache.zookeeper.ZKWatchManager.materialize).
func (c *zkClient) usedUp(e treeChange) {
	if e.typ != watch.ChildrenChanged {
		delete(c.lists[dataList], e.path)
		delete(c.lists[existList], e.path)
	}
	if e.typ == watch.ChildrenChanged || e.typ == watch.NodeDeleted {
		delete(c.lists[childList], e.path)
	}
}

// draw draws a request. Other clients, of both protocols, use some of the same znodes.
func (c *zkClient) draw() *zkRequest {
	nodes := []string{"/t0", "/t1", "/z", "/z/a", "/z/b", "/z/a/c", "/p", "/p/a", "/p/b", "/c", "/c/a", "/l", "/l/a"}
	r := &zkRequest{path: nodes[c.rng.IntN(len(nodes))], watch: c.chance(0.4), acl: openList}
	if strings.HasPrefix(r.path, "/p") {
		r.acl = c.accessList()
	}
	switch n := c.rng.IntN(100); {
	case n < 2:
		return c.addAuth(users[c.rng.IntN(len(users))])
	case n < 5:
		r.op, r.watch = jute.OpGetACL, false
	case n < 8 && strings.HasPrefix(r.path, "/p"):
		r.op = jute.OpSetACL
	case n < 22:
		r.op = jute.OpGetData
	case n < 34:
		r.op = jute.OpExists
	case n < 42:
		r.op = jute.OpGetChildren2
	case n < 50:
		r.op = jute.OpSync
	case n < 54:
		r.op, r.kind = jute.OpAddWatch, int32(c.rng.IntN(2))
	case n < 58:
		r.op, r.kind = jute.OpRemoveWatches, 1+int32(c.rng.IntN(5))
		if c.chance(0.5) {
			r.op = jute.OpCheckWatches
		}
	case n < 66:
		r.op, r.data = jute.OpSetData, c.value()
	case n < 80:
		r.data = c.value()
		c.make(r)
	case n < 84:
		r.op, r.data, r.path, r.kind = jute.OpCreate2, c.value(), "/z/s-", command.FlagEphemeralSequential
	case n < 87:
		r.op, r.data, r.path, r.kind = jute.OpCreate2, c.value(), "/z/e", command.FlagEphemeral
	case n < 93:
		r.op = jute.OpDelete
	case n < 99 || c.chance(0.8):
		r.op, r.data, r.also = jute.OpMulti, c.value(), nodes[c.rng.IntN(len(nodes))]
	default:
		r.op = jute.OpCloseSession
	}
	return r
}

// make makes it a request to create its path. Some paths are containers or TTL nodes.
func (c *zkClient) make(r *zkRequest) {
	switch r.path {
	case "/c":
		r.op, r.kind = jute.OpCreateContainer, command.FlagContainer
	case "/l":
		r.op, r.kind, r.ttlMS = jute.OpCreateTTL, command.FlagTTL, c.between(500, 3000)
	default:
		r.op = jute.OpCreate2
	}
}
