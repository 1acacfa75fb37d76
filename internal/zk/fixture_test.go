package zk

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// replica is a cluster of one member: the real state machine behind a queue, applied by one goroutine.
type replica struct {
	order  sync.Mutex // held from applying a batch until all subscribers and callers have been called
	tell   func(state.Publication)
	silent bool // see mute

	mu      sync.RWMutex // guards machine
	machine *state.Machine
	out     state.Output
	index   uint64
	last    state.Publication
	pinned  atomic.Uint64 // see MovePin
	asides  atomic.Int32  // readers that have released mu, and still need their versions

	queue sync.Mutex
	more  sync.Cond
	// submitted is everything that was ever submitted, in order. taken is how much of it was taken.
	submitted []submission
	taken     int
	stopped   bool
	// held keeps the applier from taking more. refuse is what Submit returns. lose makes the applier report an unknown
	// outcome for commands of this kind.
	held   bool
	refuse error
	lose   command.Kind
	// verdict is what the leader decides about changes of members, Proceed by default. unmade is how many of these are
	// not done.
	verdict command.Verdict
	unmade  int

	syncs   chan struct{} // each ReadIndex takes one, if not nil
	rounds  int
	deaf    bool      // Touch reports false
	heard   time.Time // of the last Touch
	touches int
	role    Role
	hangs   bool // so says Status of the disk
	full    bool // and of the disks of the cluster
}

type submission struct {
	caller  command.Caller
	command command.Command
	done    func(state.Result, error)
}

func newReplica() *replica {
	r := &replica{machine: state.New(1), role: RoleStandalone}
	r.more.L = &r.queue
	// The history that is needed is pinned.
	r.carryOut([]submission{{command: &command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 0}}}})
	return r
}

func (r *replica) Submit(c command.Caller, cmd command.Command, done func(state.Result, error)) error {
	r.queue.Lock()
	defer r.queue.Unlock()
	if r.refuse != nil {
		return r.refuse
	}
	if change, ok := cmd.(*command.ChangeMembers); ok {
		change.Verdict = max(r.verdict, command.Proceed)
		for i := range change.Changes {
			if one := &change.Changes[i]; one.Action == command.AddMember {
				one.ID = 100 + one.Number
			}
		}
		if r.unmade--; r.unmade >= 0 {
			tell := done
			cmd, done = &command.SetLevel{}, func(state.Result, error) { tell(state.Result{}, command.NotDone) }
		}
	}
	r.submitted = append(r.submitted, submission{c, cmd, done})
	r.more.Broadcast()
	return nil
}

func (r *replica) ReadIndex(ctx context.Context) error {
	r.queue.Lock()
	r.rounds++
	syncs := r.syncs
	r.queue.Unlock()
	if syncs == nil {
		return nil
	}
	select {
	case <-syncs:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *replica) ReadTree(seq uint64, zxid int64, fn func(state.View)) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	v, ok := r.machine.View().TreeAt(seq, zxid)
	if ok {
		v.Yield, v.Aside = func() {}, r.aside
		fn(v)
	}
	return ok
}

// aside releases the lock during the work, as a member does. An applier that waited for it would block synctest.Wait.
func (r *replica) aside(work func()) {
	r.asides.Add(1)
	r.mu.RUnlock()
	work()
	r.mu.RLock()
	r.asides.Add(-1)
}

func (r *replica) Subscribe(fn func(state.Publication)) (state.Publication, func()) {
	r.order.Lock()
	defer r.order.Unlock()
	r.tell = fn
	return r.last, func() {
		r.order.Lock()
		defer r.order.Unlock()
		r.tell = nil
	}
}

func (r *replica) Touch(int64, int64, *RecentTouches) bool {
	return r.with(func() bool { r.heard, r.touches = time.Now(), r.touches+1; return !r.deaf })
}

func (r *replica) Status() Status {
	r.queue.Lock()
	defer r.queue.Unlock()
	return Status{
		Member: 1, Leader: 1, Role: r.role, Voters: 3, Learners: 4, SyncedFollowers: 2, SyncedNonVoters: 1, SyncedObservers: 1, LogCatchUps: 6, SnapshotCatchUps: 5, DiskHangs: r.hangs, DiskFull: r.full,
		Proposals: Proposals{BytesLast: 3, BytesMin: 2, BytesMax: 9, Committed: 2, TotalMS: 7, LongestMS: 4},
	}
}

func (r *replica) with(fn func() bool) bool {
	r.queue.Lock()
	defer r.queue.Unlock()
	return fn()
}

// set changes how the replica behaves.
func (r *replica) set(change func()) {
	r.queue.Lock()
	defer r.queue.Unlock()
	change()
	r.more.Broadcast()
}

// run applies what is submitted, in batches, until the replica is stopped.
func (r *replica) run() {
	for {
		r.queue.Lock()
		for !r.stopped && (r.held || r.taken == len(r.submitted)) {
			r.more.Wait()
		}
		batch := r.submitted[r.taken:]
		r.taken = len(r.submitted)
		lose, stopped := r.lose, r.stopped
		r.queue.Unlock()
		if stopped {
			for _, s := range batch {
				s.done(state.Result{}, command.Unknown)
			}
			return
		}
		for i := range batch {
			if lose != 0 && batch[i].command.Kind() == lose {
				done := batch[i].done
				batch[i].done = func(state.Result, error) { done(state.Result{}, command.Unknown) }
			}
		}
		r.carryOut(batch)
	}
}

// carryOut applies one entry of the batch and reports it, as a member does.
func (r *replica) carryOut(batch []submission) []state.Result {
	r.order.Lock()
	defer r.order.Unlock()
	results := r.apply(batch)
	events := r.out.Events
	for i, s := range batch {
		n := 0
		for n < len(events) && events[n].Seq <= results[i].Seq {
			n++
		}
		r.publish(state.Publication{Events: events[:n], Seq: results[i].Seq, Zxid: results[i].Zxid})
		events = events[n:]
		if s.done != nil {
			s.done(results[i], nil)
		}
	}
	end := state.Publication{Leases: r.out.Leases, Seq: r.last.Seq, Zxid: r.last.Zxid}
	if r.silent {
		end.Leases = nil
	}
	end.EntryEnd = true
	r.publish(end)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.asides.Load() == 0 {
		r.machine.Reclaim(1<<20, min(r.pinned.Load(), r.last.Seq))
	}
	return results
}

// Move implements Pin.
func (r *replica) Move(seq uint64) { r.pinned.Store(max(seq, r.pinned.Load())) }

// install reports that this member has installed a snapshot, which is equal to the state.
func (r *replica) install() {
	r.order.Lock()
	defer r.order.Unlock()
	r.publish(state.Publication{Seq: r.last.Seq, Zxid: r.last.Zxid, Installed: true})
}

func (r *replica) publish(p state.Publication) {
	r.last = state.Publication{Seq: p.Seq, Zxid: p.Zxid}
	if r.tell != nil {
		r.tell(p)
	}
}

// apply makes one entry of the batch.
func (r *replica) apply(batch []submission) []state.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	e := state.Entry{Index: r.index, Term: 1, Batch: command.Batch{Time: int64(r.index)}}
	for _, s := range batch {
		e.Batch.Proposals = append(e.Batch.Proposals, command.Proposal{Caller: s.caller, Command: s.command})
	}
	r.machine.Apply(&e, &r.out, nil)
	return append([]state.Result(nil), r.out.Results...)
}

// do applies a command of another client.
func (r *replica) do(c command.Caller, cmd command.Command) state.Result {
	return r.carryOut([]submission{{caller: c, command: cmd}})[0]
}

// mute hides the ends and moves of sessions from the server.
func (r *replica) mute() {
	r.order.Lock()
	defer r.order.Unlock()
	r.silent = true
}

// pending returns the commands that were submitted but not applied.
func (r *replica) pending() []submission {
	r.queue.Lock()
	defer r.queue.Unlock()
	return r.submitted[r.taken:]
}

// pipes is a listener of in-memory connections.
type pipes struct {
	in     chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipes() *pipes { return &pipes{in: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.in:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}
func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipes"} }

// testServer is a server with a replica behind it, in a bubble of virtual time. Time stands still while any goroutine
// works.
type testServer struct {
	t       *testing.T
	replica *replica
	server  *Server
	pipes   *pipes
	// secure is the port with TLS, and both is the one that takes either, if the options have settings for them.
	secure, both *pipes
	stop         context.CancelFunc
	stopped      chan error
	log          bytes.Buffer
}

// inside runs a test with a testServer in a bubble. The bubble ends only when all goroutines have ended.
func inside(t *testing.T, options Options, test func(d *testServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &testServer{t: t, replica: newReplica(), pipes: newPipes(), stopped: make(chan error, 1)}
		options.Listeners = []net.Listener{d.pipes}
		if options.TLS != nil {
			d.secure, d.both = newPipes(), newPipes()
			options.Listeners, options.Secure = append(options.Listeners, d.both), []net.Listener{d.secure, d.both}
		}
		options.Replica, options.Publisher, options.Pin, options.Clock = d.replica, d.replica, d.replica, clock.Real{}
		if options.MemberNumber == nil {
			options.MemberNumber = func() byte { return 7 }
		}
		options.Random = bytes.NewReader(bytes.Repeat([]byte("0123456789abcdef"), 100))
		options.Logger = slog.New(slog.NewTextHandler(&d.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		options.Built = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		d.server = New(options)
		var ctx context.Context
		ctx, d.stop = context.WithCancel(context.Background())
		go func() { d.stopped <- d.server.Run(ctx) }()
		go d.replica.run()
		test(d)
		d.replica.set(func() { d.replica.held, d.replica.syncs = false, nil })
		d.stop()
		if err := <-d.stopped; err != nil {
			t.Errorf("Run: %v", err)
		}
		d.replica.set(func() { d.replica.stopped = true })
		if t.Failed() {
			t.Logf("log of the server:\n%s", d.log.String())
		}
	})
}

// logged returns the log of the server, once the server is idle.
func (d *testServer) logged() string {
	synctest.Wait()
	return d.log.String()
}

// client sends and receives raw frames. It reads all the time, so that it never holds up the server unless a test wants
// it.
type client struct {
	t      *testing.T
	socket net.Conn
	frames chan []byte
	xid    int32

	session  int64
	password []byte
	lastZxid int64
}

// dial connects without a handshake.
func (d *testServer) dial() *client {
	c := d.dialMute()
	go c.read()
	return c
}

// read reads frames until the connection ends.
func (c *client) read() {
	defer close(c.frames)
	for {
		frame, err := readFrame(c.socket)
		if err != nil {
			return
		}
		c.frames <- frame
	}
}

// dialMute connects a client that does not read.
func (d *testServer) dialMute() *client {
	ours, theirs := net.Pipe()
	d.pipes.in <- theirs
	d.t.Cleanup(func() { _ = ours.Close() })
	return &client{t: d.t, socket: ours, frames: make(chan []byte, 10000)}
}

func readFrame(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(head[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

// login connects and opens a session.
func (d *testServer) login() *client {
	d.t.Helper()
	c := d.dial()
	c.login(&jute.ConnectRequest{TimeoutMS: 10_000, Password: make([]byte, 16), HasReadOnly: true})
	return c
}

func (c *client) login(m *jute.ConnectRequest) *jute.ConnectResponse {
	c.t.Helper()
	c.sendFrame(m.Append(nil))
	frame, ok := <-c.frames
	if !ok {
		c.t.Fatal("the connection was closed instead of an answer to the connect request")
	}
	var r jute.Reader
	var answer jute.ConnectResponse
	r.Reset(frame)
	if answer.Decode(&r); r.Err() != nil {
		c.t.Fatalf("connect response %x: %v", frame, r.Err())
	}
	c.session, c.password = answer.SessionID, answer.Password
	return &answer
}

func (c *client) sendFrame(message []byte) {
	c.t.Helper()
	c.write(jute.EndFrame(append(jute.BeginFrame(nil), message...), 0))
}

func (c *client) write(frames []byte) {
	c.t.Helper()
	if _, err := c.socket.Write(frames); err != nil {
		c.t.Fatalf("write: %v", err)
	}
}

// body is the body of a request; nil for none.
type body interface{ Append([]byte) []byte }

// many is several bodies in a row, as in a multi.
type many []body

func (m many) Append(b []byte) []byte {
	for _, one := range m {
		b = one.Append(b)
	}
	return b
}

// raw is bytes.
type raw []byte

func (m raw) Append(b []byte) []byte { return append(b, m...) }

// send sends a request under the next xid, which it returns.
func (c *client) send(op jute.OpCode, m body) int32 {
	c.t.Helper()
	c.xid++
	c.sendAs(c.xid, op, m)
	return c.xid
}

func (c *client) sendAs(xid int32, op jute.OpCode, m body) {
	c.t.Helper()
	c.write(requestFrame(xid, op, m))
}

// requestFrame returns the frame of a request.
func requestFrame(xid int32, op jute.OpCode, m body) []byte {
	b := (&jute.RequestHeader{Xid: xid, Op: op}).Append(jute.BeginFrame(nil))
	if m != nil {
		b = m.Append(b)
	}
	return jute.EndFrame(b, 0)
}

// reply is one reply.
type reply struct {
	jute.ReplyHeader
	body []byte
}

// recv returns the next reply. It fails if zxids fall.
func (c *client) recv() reply {
	c.t.Helper()
	frame, ok := <-c.frames
	if !ok {
		c.t.Fatal("the connection was closed instead of a reply")
	}
	var r jute.Reader
	var h jute.ReplyHeader
	r.Reset(frame)
	h.Decode(&r)
	if r.Err() != nil {
		c.t.Fatalf("reply %x: %v", frame, r.Err())
	}
	if h.Zxid > 0 {
		if h.Zxid < c.lastZxid {
			c.t.Errorf("zxid of reply %d is %#x, after %#x", h.Xid, h.Zxid, c.lastZxid)
		}
		c.lastZxid = h.Zxid
	}
	return reply{h, frame[16:]}
}

// call sends a request and returns its reply.
func (c *client) call(op jute.OpCode, m body) reply {
	c.t.Helper()
	xid := c.send(op, m)
	r := c.recv()
	if r.Xid != xid {
		c.t.Fatalf("reply to xid %d has xid %d", xid, r.Xid)
	}
	return r
}

// want calls and insists on an error code.
func (c *client) want(code jute.ErrorCode, op jute.OpCode, m body) reply {
	c.t.Helper()
	r := c.call(op, m)
	if r.Err != code {
		c.t.Fatalf("opcode %d answers %d, want %d", op, r.Err, code)
	}
	return r
}

// wantClosed fails unless the connection ends without another frame, and soon: a silent client is disconnected after
// its session timeout anyway.
func (c *client) wantClosed() {
	c.t.Helper()
	if took := c.awaitEnd(); took > 2*time.Second {
		c.t.Errorf("the connection ended after %v", took)
	}
}

// awaitEnd fails unless the connection ends without another frame. It returns how long that took.
func (c *client) awaitEnd() time.Duration {
	c.t.Helper()
	began := time.Now()
	if frame, ok := <-c.frames; ok {
		c.t.Fatalf("got %x, want the end of the connection", frame)
	}
	return time.Since(began)
}

// wantNothing fails if a frame or the end has come.
func (c *client) wantNothing() {
	c.t.Helper()
	synctest.Wait()
	select {
	case frame, ok := <-c.frames:
		c.t.Fatalf("got %x (open: %v), want nothing yet", frame, ok)
	default:
	}
}

// decode decodes a body and insists that nothing is left.
func (r reply) decode(t *testing.T, m interface{ Decode(*jute.Reader) }) {
	t.Helper()
	var reader jute.Reader
	reader.Reset(r.body)
	m.Decode(&reader)
	if reader.Err() != nil || reader.Remaining() != 0 {
		t.Fatalf("body %x: %v, %d bytes left", r.body, reader.Err(), reader.Remaining())
	}
}

// Requests as tests need them most.

var open = []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}

func create(path, data string) *jute.CreateRequest {
	return &jute.CreateRequest{Path: path, Data: []byte(data), ACL: open}
}

func get(path string) *jute.PathWatchRequest { return &jute.PathWatchRequest{Path: path} }
func set(path, data string) *jute.SetDataRequest {
	return &jute.SetDataRequest{Path: path, Data: []byte(data), Version: -1}
}

func (r reply) data(t *testing.T) string {
	t.Helper()
	var m jute.GetDataResponse
	r.decode(t, &m)
	return string(m.Data)
}
