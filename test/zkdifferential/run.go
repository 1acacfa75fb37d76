package zkdifferential

import (
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// server is one of the two servers. Its own client prepares it, asks for its zxid, and cleans up.
type server struct {
	name    string
	address string
	control client
	// move runs a stepMove at this server.
	move func(*run) error
	// loose is as in comparison. reads means that the server has no quorum, so there is nothing to prepare or to clean
	// up.
	loose, reads bool
}

// trace has the answers of one server to a script.
type trace struct {
	// begin is the zxid at the beginning of the script.
	begin int64
	loose bool
	steps []stepTrace
	// from and to are the times of the beginning and the end.
	from, to time.Time
}

// stepTrace has the answers of one server to one step.
type stepTrace struct {
	// got are the messages on each connection, in order. If a session was attached while it still had a connection, old
	// are the messages on that one.
	got [slots][]message
	old []message
	// end is the zxid after the step.
	end int64
}

// run is a script that runs at one server.
type run struct {
	*server
	clients [slots]client
	trace   trace
	expired int
}

// ping is the request between two steps.
var ping = []request{{op: opPing}}

// do runs a script. After an error the comparison cannot continue: the server has ended, or does not answer.
func (s *server) do(sc script) (*trace, error) {
	r := &run{server: s, trace: trace{loose: s.loose}}
	for i := range r.clients {
		r.clients[i].address = s.address
	}
	if err := r.prepare(); err != nil {
		return nil, fmt.Errorf("%s: prepare: %w", s.name, err)
	}
	r.trace.from = time.Now()
	for i := range sc {
		got, err := r.step(&sc[i])
		r.trace.steps = append(r.trace.steps, got)
		if err != nil {
			return &r.trace, fmt.Errorf("%s: step %d: %w", s.name, i, err)
		}
	}
	r.trace.to = time.Now()
	if err := r.cleanUp(); err != nil {
		return &r.trace, fmt.Errorf("%s: clean up: %w", s.name, err)
	}
	return &r.trace, nil
}

// openACL permits everything to all clients.
var openACL = []entry{{31, "world", "anyone"}}

// prepare opens the control session if there is none, and creates the folders for the parallel steps.
func (r *run) prepare() error {
	if !r.control.live() {
		if err := r.takeControl(); err != nil {
			return err
		}
	}
	var folders []request
	for i := range expireSlot {
		if r.reads {
			break
		}
		folders = append(folders, request{op: opCreate, path: fmt.Sprintf("/p%d", i), acl: openACL})
	}
	if err := r.ask(append(folders, ping...)...); err != nil {
		return err
	}
	r.trace.begin = r.control.seen
	return nil
}

// takeControl opens the control session.
func (r *run) takeControl() error {
	r.control = client{address: r.address}
	if err := r.control.connect(0, make([]byte, 16), &step{timeout: 40_000, reads: r.reads}); err != nil {
		return err
	}
	return r.ask(request{op: opAuth, scheme: "digest", data: []byte(cleaner)})
}

// ask sends requests in the control session, which must succeed.
func (r *run) ask(batch ...request) error {
	c := &r.control
	c.got = nil
	c.send(c.encode(batch))
	if err := c.collect(batch); err != nil {
		return err
	}
	for _, m := range c.got {
		if m.kind != messageReply {
			return fmt.Errorf("the control session was cut off")
		}
		if code := replyCode(m.frame); code != 0 {
			return fmt.Errorf("%s was refused with %d", m.request, code)
		}
	}
	return nil
}

// replyCode returns the error code in the header of a reply.
func replyCode(frame []byte) int32 {
	s := scanner{rest: frame}
	s.int()
	s.long()
	return s.int()
}

// step runs one step, and then reads everything that is on its way to any connection.
func (r *run) step(st *step) (stepTrace, error) {
	var out stepTrace
	err := r.act(st, &out)
	if err == nil {
		err = r.settle()
	}
	for i := range r.clients {
		out.got[i] = r.clients[i].take()
	}
	out.end = r.control.seen
	return out, err
}

func (r *run) act(st *step, out *stepTrace) error {
	c := &r.clients[st.slot]
	switch st.kind {
	case stepBatch:
		if !c.live() {
			return nil
		}
		c.send(c.encode(st.batch))
		return c.collect(st.batch)
	case stepParallel:
		return r.parallel(st)
	case stepOpen:
		if c.live() || c.session != 0 && !c.closed {
			return nil
		}
		return c.connect(0, make([]byte, 16), st)
	case stepAttach:
		return r.attach(st, out)
	case stepDrop:
		if st.slot != expireSlot {
			c.drop()
		}
		return nil
	case stepMove:
		return r.move(r)
	}
	return r.expire(c)
}

func (r *run) parallel(st *step) error {
	var sent [slots]bool
	for i := range st.parts {
		if c := &r.clients[i]; c.live() && len(st.parts[i]) > 0 {
			c.send(c.encode(st.parts[i]))
			sent[i] = true
		}
	}
	for i := range st.parts {
		if sent[i] {
			if err := r.clients[i].collect(st.parts[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// attach connects to a session again. If the session still has a connection, that one must end.
func (r *run) attach(st *step, out *stepTrace) error {
	c := &r.clients[st.slot]
	if c.session == 0 {
		return nil
	}
	// ZooKeeper ends the old connection before it checks the password, and okapi before it checks the zxid. If both are
	// wrong, the servers also report different errors.
	ahead := *st
	if ahead.since == momentAhead && (st.wrong || c.closed) {
		ahead.since = momentZero
	}
	if st = &ahead; st.wrong || st.since == momentAhead {
		c.drop()
	}
	old := *c
	password := append([]byte(nil), c.password...)
	if st.wrong {
		password[3] ^= 1
	}
	if err := c.connect(c.session, password, st); err != nil || old.socket == nil {
		return err
	}
	if c.live() {
		frame, err := old.read()
		old.got = nil
		if err == nil {
			old.got = append(old.got, message{kind: messageEvent, frame: frame})
		}
		err = old.ended(err)
		out.old = old.got
		return err
	}
	// The session was not attached, so its old connection continues. The reason for the refusal is known.
	out.old = c.take()
	old.got = nil
	*c = old
	return nil
}

// expireTimeout is how long a session may exist after its timeout.
const expireTimeout = waittest.Deadline

// expire closes a connection, and waits until its session has expired.
func (r *run) expire(c *client) error {
	if !c.live() {
		return nil
	}
	r.expired++
	mark := []request{{op: opCreate, path: fmt.Sprintf("/expires-%d", r.expired), acl: openACL, flags: 1}}
	c.send(c.encode(mark))
	if err := c.collect(mark); err != nil || !c.live() {
		return err
	}
	if replyCode(c.got[len(c.got)-1].frame) != 0 {
		return nil // The access list of the root forbids it. The session still exists.
	}
	c.drop()
	look := []request{{op: opExists, path: mark[0].path}}
	for deadline := time.Now().Add(expireTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		r.control.got = nil
		r.control.send(r.control.encode(look))
		if err := r.control.collect(look); err != nil || !r.control.live() {
			return fmt.Errorf("the control session was cut off: %w", err)
		}
		if replyCode(r.control.got[0].frame) != 0 {
			c.closed = true
			return nil
		}
		for i := range r.clients { // These sessions must stay alive.
			if c := &r.clients[i]; c.live() {
				c.send(c.encode(ping))
				c.sent-- // How often this happens depends on time.
				n := len(c.got)
				if err := c.collect(ping); err != nil {
					return err
				}
				if len(c.got) > n && c.got[len(c.got)-1].kind == messageReply {
					c.got = c.got[:len(c.got)-1]
				}
			}
		}
	}
	return fmt.Errorf("a session has not expired after %v", expireTimeout)
}

// settle reads everything that is on its way to any connection.
func (r *run) settle() error {
	for i := range r.clients {
		if c := &r.clients[i]; c.live() {
			c.send(c.encode(ping))
		}
	}
	for i := range r.clients {
		if c := &r.clients[i]; c.live() {
			if err := c.collect(ping); err != nil {
				return err
			}
		}
	}
	return r.ask(ping...)
}

// cleanUp ends the sessions and deletes everything that they have created.
func (r *run) cleanUp() error {
	for i := range r.clients {
		if err := r.clients[i].end(); err != nil {
			return err
		}
	}
	if r.reads {
		return nil
	}
	var doomed []string
	for _, folder := range []string{"/", "/zookeeper", "/zookeeper/quota"} {
		children, err := r.children(folder)
		if err != nil {
			return err
		}
		for _, path := range children {
			if path == "/zookeeper" || path == "/zookeeper/quota" || path == "/zookeeper/config" {
				continue
			}
			doomed = append(doomed, path)
		}
	}
	batch := []request{}
	for i := 0; i < len(doomed); i++ {
		more, err := r.children(doomed[i])
		if err != nil {
			return err
		}
		doomed = append(doomed, more...)
	}
	for i := len(doomed) - 1; i >= 0; i-- {
		batch = append(batch, request{op: opDelete, path: doomed[i], version: -1})
	}
	for _, path := range []string{"/", "/zookeeper", "/zookeeper/quota"} {
		batch = append(batch, request{op: opSetACL, path: path, acl: openACL, version: -1})
	}
	return r.ask(batch...)
}

// children returns the paths of the children of a node.
func (r *run) children(path string) ([]string, error) {
	if err := r.ask(request{op: opGetChildren, path: path}); err != nil {
		return nil, err
	}
	s := scanner{rest: r.control.got[0].frame[16:]}
	var out []string
	for range s.count() {
		name := string(s.bytes())
		if path == "/" {
			out = append(out, "/"+name)
		} else {
			out = append(out, path+"/"+name)
		}
	}
	return out, nil
}

// count counts the replies by their errors, and the events.
func (t *trace) count(outcomes map[string]int) {
	if t == nil {
		return
	}
	for i := range t.steps {
		for _, got := range t.steps[i].got {
			for j := range got {
				switch m := &got[j]; {
				case m.kind == messageEvent:
					outcomes["events"]++
				case m.kind == messageReply && m.request.op != opPing:
					outcomes[fmt.Sprint(replyCode(m.frame))]++
				}
			}
		}
	}
}
