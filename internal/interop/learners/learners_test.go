package learners

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// alone is a member that applies each command at once.
type alone struct {
	mu      sync.Mutex
	machine *state.Machine
	index   uint64
	term    uint64
	note    func(state.Publication)
	touched []int64
	leader  int64
}

func newAlone() *alone {
	a := &alone{machine: state.New(1), term: 1, leader: 1001, note: func(state.Publication) {}}
	a.must(command.Caller{}, &command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", ExtendedTypes: true}})
	a.must(command.Caller{}, &command.SetLevel{Level: command.LevelFollowing})
	return a
}

func (a *alone) apply(caller command.Caller, c command.Command) state.Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index++
	var out state.Output
	p := command.Proposal{Caller: caller, Command: c}
	a.machine.Apply(&state.Entry{Index: a.index, Term: a.term, Batch: command.Batch{Time: int64(1000 + a.index), Proposals: []command.Proposal{p}}}, &out, nil)
	r := &out.Results[0]
	a.note(state.Publication{Proposal: &p, Result: r, Events: out.Events, Seq: r.Seq, Zxid: r.Zxid})
	a.note(state.Publication{Seq: r.Seq, Zxid: r.Zxid, EntryEnd: true})
	return *r
}

func (a *alone) must(caller command.Caller, c command.Command) {
	if r := a.apply(caller, c); r.Code != state.OK {
		panic(fmt.Sprintf("%v: %v", c.Kind(), r.Code))
	}
}

func (a *alone) Leader() (int64, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.leader, a.leader == 1001
}

func (a *alone) setLeader(number int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.leader = number
}

func (a *alone) Read(fn func(v state.View)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fn(a.machine.View())
}

func (a *alone) Submit(caller command.Caller, c command.Command, done func(state.Result, error)) error {
	done(a.apply(caller, c), nil)
	return nil
}

func (a *alone) ReadIndex(context.Context) error { return nil }

func (a *alone) Touch(session int64, _ int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.touched = append(a.touched, session)
}

func (a *alone) Subscribe(fn func(state.Publication)) (now state.Publication, cancel func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.note = fn
	v := a.machine.View()
	return state.Publication{Seq: v.Seq(), Zxid: v.Zxid()}, func() {}
}

func (a *alone) PinNow() Pin { return noPin{} }

// noPin keeps nothing: the machine of these tests frees nothing.
type noPin struct{}

func (noPin) Move(uint64) {}
func (noPin) Release()    {}

// pipes is a net.Listener for connections that a test makes.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipes() *pipes { return &pipes{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return here{} }

// here is the address of a pipe.
type here struct{}

func (here) Network() string { return "tcp" }
func (here) String() string  { return "10.0.0.9:3888" }

// addressed is a connection from 10.0.0.1.
type addressed struct{ net.Conn }

func (addressed) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 50000} }

func (p *pipes) dial() net.Conn {
	near, far := net.Pipe()
	p.conns <- addressed{far}
	return near
}

// bench is a Server with a member, and the ports that a test connects to.
type bench struct {
	*alone
	s                 *Server
	quorum, elections *pipes
	// called gets the connections that the Server makes, and calls their addresses.
	called chan net.Conn
	calls  []string
}

// leading runs a Server.
func leading(t *testing.T, play func(t *testing.T, b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{alone: newAlone(), quorum: newPipes(), elections: newPipes(), called: make(chan net.Conn, 1)}
		b.s = New(Options{
			Diverged: func() error { return nil }, Admission: admitAll{}, AnySASLUser: "shared",
			Quorum: b.quorum, Elections: b.elections, Number: func() int64 { return 1001 }, Member: b.alone, Publisher: b.alone, Log: slog.New(slog.DiscardHandler),
			Translate: zk.TranslateForwarded, ErrorCode: zk.ErrorCode, Password: zkfile.SessionPassword,
			Propose: func(_ context.Context, c *command.Follow) error {
				if r := b.apply(command.Caller{}, c); r.Code != state.OK {
					return errors.New(r.Code.String())
				}
				return nil
			},
			Dial: func(_ context.Context, address string) (net.Conn, error) {
				near, far := net.Pipe()
				b.calls = append(b.calls, address)
				b.called <- far
				return near, nil
			},
		})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- b.s.Run(ctx) }()
		synctest.Wait()
		play(t, b)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// observer is a server that follows, as okapi itself follows a ZooKeeper.
type observer struct {
	t    *testing.T
	from *quorum.Observer
	data *zkfile.Stream
	last []byte // the last transaction
}

// join connects. It reads a snapshot, unless last is the zxid that the observer has.
func (b *bench) join(t *testing.T, last int64) *observer {
	t.Helper()
	from, err := quorum.Observe(b.quorum.dial(), 7, last, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	o := &observer{t: t, from: from}
	for {
		e, err := from.Next()
		if err != nil {
			t.Fatal(err)
		}
		switch e.Type {
		case quorum.TypeSnapshot:
			var snapshot bytes.Buffer
			if err := from.ReadSnapshot(&snapshot); err != nil {
				t.Fatal(err)
			}
			if o.data, err = zkfile.NewStream(snapshot.Bytes(), e.Zxid); err != nil {
				t.Fatal(err)
			}
		case quorum.TypeUpToDate:
			synctest.Wait()
			return o
		}
	}
}

// until reads up to a packet of a type, and answers pings.
func (o *observer) until(kind quorum.PacketType) quorum.Event {
	o.t.Helper()
	for {
		e, err := o.from.Next()
		if err != nil {
			o.t.Fatalf("wait for a packet of type %d: %v", kind, err)
		}
		switch e.Type {
		case quorum.TypeInform:
			if o.last = e.Data; o.data != nil {
				if _, err := o.data.Add(e.Data); err != nil {
					o.t.Fatalf("transaction %#x: %v", e.Zxid, err)
				}
			}
		case quorum.TypePing:
			if err := o.from.AnswerPing(e.Zxid, []quorum.ActiveSession{{ID: 5, TimeoutMS: 4000}}); err != nil {
				o.t.Fatal(err)
			}
		}
		if e.Type == kind {
			return e
		}
	}
}

// request sends a request, and returns its outcome.
func (o *observer) request(session int64, cxid int32, op jute.OpCode, record []byte) *zkfile.Outcome {
	o.t.Helper()
	data := append(jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, session), cxid), int32(op)), record...)
	if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: data, Identities: []quorum.Identity{{Scheme: "ip", ID: "10.0.0.7"}}}); err != nil {
		o.t.Fatal(err)
	}
	for {
		o.until(quorum.TypeInform)
		out, err := zkfile.DecodeOutcome(o.last)
		if err != nil {
			o.t.Fatal(err)
		}
		if out.Session == session && out.Request == cxid {
			return out
		}
	}
}

// describe returns all znodes with their Stats.
func describe(v state.View) string {
	var b strings.Builder
	v.Znodes(func(path string, z *state.Znode) {
		if path != "/zookeeper/config" {
			fmt.Fprintf(&b, "%s %+v\n", path, *z)
		}
	})
	for _, s := range v.Sessions() {
		fmt.Fprintf(&b, "session %d, %d ms\n", s.ID, s.TimeoutMS)
	}
	return b.String()
}

// same checks that the observer has the znodes and sessions of the member.
func (b *bench) same(t *testing.T, o *observer) {
	t.Helper()
	m, err := o.data.Machine(1)
	if err != nil {
		t.Fatal(err)
	}
	b.Read(func(v state.View) {
		if diff := cmp.Diff(describe(v), describe(m.View())); diff != "" {
			t.Errorf("the observer has other znodes: -member +observer\n%s", diff)
		}
	})
}

func openList() []command.ACL {
	return []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
}

func create(path string, flags int32) *command.Create {
	return &command.Create{Path: path, Data: []byte("x"), ACL: openList(), Flags: flags, TTL: command.NoTTL}
}

// TestObserverGetsEverything: an observer has the same znodes, Stats and sessions after a snapshot and after changes of
// each kind. No zxid is missing, because a real ZooKeeper would stop then.
func TestObserverGetsEverything(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		inside := command.Caller{}
		b.must(inside, create("/a", 0))
		b.must(inside, &command.OpenSession{ID: 5, Timeout: 4000})
		o := b.join(t, 0)
		etcd := command.Caller{Protocol: command.Etcd}
		client := command.Caller{Protocol: command.ZooKeeper, Session: 5, Generation: 1}
		ttl := create("/ttl", command.FlagTTL)
		ttl.TTL = 5000
		for i, c := range []command.Command{
			create("/a/b", 0), create("/a/e", command.FlagEphemeral), create("/c", command.FlagContainer), ttl, &command.SetData{Path: "/a", Version: -1}, &command.SetACL{Path: "/a", ACL: openList(), Version: -1},
			&command.Multi{Ops: []command.Command{create("/m", 0), &command.SetData{Path: "/m", Data: []byte("2"), Version: -1}, &command.Delete{Path: "/a/b", Version: -1}}},
			create("/a", 0), // is refused
		} {
			client.Sequence = uint64(i + 1)
			b.apply(client, c)
			b.must(etcd, &command.Put{Key: "plain", Value: []byte("x")})
		}
		b.must(etcd, &command.Put{Key: "/zk/deep/er", Value: []byte("x")})
		b.must(etcd, &command.DeleteRange{Key: "/zk/deep/er"})
		b.must(inside, &command.OpenSession{ID: 6, Timeout: 5000})
		var zxid int64
		b.Read(func(v state.View) { zxid = v.Zxid() })
		for o.data.Zxid() < zxid {
			o.until(quorum.TypeInform)
		}
		b.same(t, o)
		o.until(quorum.TypePing) // It confirms what it has.
		b.must(inside, &command.Expire{ID: 5, Generation: 1, Term: 1})

		_ = o.from.Close()
		synctest.Wait()
		again := b.join(t, zxid)
		if again.data != nil {
			t.Error("an observer that lacks one transaction gets a new snapshot")
		}
		again.until(quorum.TypeInform)
		if closed, err := zkfile.DecodeTransaction(again.last); err != nil || closed.Zxid != zxid+1 || len(closed.Changes) != 1 || closed.Changes[0].Kind != command.ChangeClose {
			t.Errorf("the next transaction is %+v, %v", closed, err)
		}
		_ = again.from.Close()
	})
}

// An observer that reads a backlog gets pings in between. None has a zxid that it lacks.
func TestPingsWithinBacklog(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, create("/a", 0))
		o := b.join(t, 0)
		for range 40 {
			b.must(command.Caller{}, &command.SetData{Path: "/a", Data: make([]byte, pingBytes), Version: -1})
		}
		for range 40 {
			if has, ping := o.until(quorum.TypeInform).Zxid, o.until(quorum.TypePing).Zxid; ping != has {
				t.Fatalf("after the transaction %#x, the next ping has %#x", has, ping)
			}
		}
		b.same(t, o)
	})
}

// TestRefusalIsNeverFirst: see errRepeatedZxid.
func TestRefusalIsNeverFirst(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, create("/a", 0))
		o := b.join(t, 0)
		zxid := o.until(quorum.TypePing).Zxid
		synctest.Wait()
		_ = o.from.Close()
		synctest.Wait()
		if o = b.join(t, zxid); o.data != nil {
			t.Fatal("an observer that has everything gets a snapshot")
		}
		withoutSession := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, 99), 1), int32(jute.OpCreate))
		for err := o.from.Send(&quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: withoutSession}); err == nil; {
			var e quorum.Event
			if e, err = o.from.Next(); err == nil && e.Type == quorum.TypeInform {
				t.Fatalf("after %#x, the first transaction is %#x", zxid, e.Zxid)
			}
		}
		synctest.Wait()
		if o = b.join(t, zxid); o.data == nil {
			t.Error("it joins again without a snapshot")
		}
		_ = o.from.Close()
	})
}

// TestRequestsOfObservers: what the clients of an observer ask for is done here, and the observer finds the answer in the
// transactions.
func TestRequestsOfObservers(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, &command.OpenSession{ID: 9, Timeout: 4000})
		o := b.join(t, 0)
		defer o.from.Close()
		list := []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}
		ask := func(want string, session int64, cxid int32, op jute.OpCode, record []byte) {
			t.Helper()
			out := o.request(session, cxid, op, record)
			kinds := ""
			for _, c := range out.Changes {
				kinds += fmt.Sprintf(" %d %s", c.Kind, c.Path)
			}
			if got := fmt.Sprintf("%d%s", out.Error, kinds); got != want {
				t.Errorf("request %d: %s, want %s", cxid, got, want)
			}
		}
		ask("0 5 ", 5, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000))
		ask("0 1 /n", 5, 1, jute.OpCreate, (&jute.CreateRequest{Path: "/n", ACL: list, Flags: 1}).Append(nil))
		ask("0 1 /two", 5, 2, jute.OpCreate2, (&jute.CreateRequest{Path: "/two", ACL: list}).Append(nil))
		if op := jute.OpCode(binary.BigEndian.Uint32(o.last[8+4+8+8:])); op != jute.OpCreate2 {
			t.Errorf("a client that wants the Stat of its new znode gets a transaction of type %d", op)
		}
		ask("-110", 5, 2, jute.OpCreate, (&jute.CreateRequest{Path: "/n", ACL: list}).Append(nil))
		ask("-5", 5, 3, jute.OpCreate, []byte{1})
		check := (&jute.MultiHeader{Type: jute.OpCheck, Err: -1}).Append(nil)
		check = (&jute.PathVersionRequest{Path: "/n"}).Append(check)
		set := (&jute.MultiHeader{Type: jute.OpSetData, Err: -1}).Append(check)
		end := jute.MultiEnd()
		create2 := (&jute.MultiHeader{Type: jute.OpCreate2, Err: -1}).Append(nil)
		ask("0 1 /three", 5, 4, jute.OpMulti, end.Append((&jute.CreateRequest{Path: "/three", ACL: list}).Append(create2)))
		if op := jute.OpCode(binary.BigEndian.Uint32(o.last[8+4+8+8+4+4:])); op != jute.OpCreate {
			t.Errorf("a multi has a part of type %d, which ZooKeeper 3.8 drops", op)
		}
		ask("0 3 /n", 5, 4, jute.OpMulti, end.Append((&jute.SetDataRequest{Path: "/n", Data: []byte("2")}).Append(set)))
		if parts := binary.BigEndian.Uint32(o.last[8+4+8+8+4:]); parts != 2 {
			t.Errorf("the client of a multi gets %d results, want one for the check too", parts)
		}
		ask("-103", 5, 5, jute.OpMulti, end.Append((&jute.SetDataRequest{Path: "/n", Data: []byte("2")}).Append(set)))
		b.same(t, o)
		b.Read(func(v state.View) {
			if s, _ := v.Session(5); s.Password != zkfile.SessionPassword(5) {
				t.Error("a ZooKeeper would not know the password of the session")
			}
		})

		for id, want := range map[int64]byte{9: 1, 10: 0} {
			if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRevalidate, Zxid: -1, Data: jute.AppendInt32(jute.AppendInt64(nil, id), 4000)}); err != nil {
				t.Fatal(err)
			}
			if answer := o.until(quorum.TypeRevalidate).Data; !bytes.Equal(answer, append(binary.BigEndian.AppendUint64(nil, uint64(id)), want)) {
				t.Errorf("session %d: %x", id, answer)
			}
		}
		if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: jute.AppendString(jute.AppendInt32(make([]byte, 12), int32(jute.OpSync)), "/")}); err != nil {
			t.Fatal(err)
		}
		o.until(quorum.TypeSync)
		o.until(quorum.TypePing)
		synctest.Wait()
		if len(b.touched) == 0 || b.touched[0] != 5 {
			t.Errorf("the sessions %v are active, want 5", b.touched)
		}
		ask("0 6 ", 5, 6, jute.OpCloseSession, nil)
		b.must(command.Caller{}, &command.Expire{ID: 9, Generation: 2, Term: 1})
		o.until(quorum.TypeInform)
		for l := range b.s.learners {
			l.mu.Lock()
			if len(l.sessions) > 0 {
				t.Errorf("%d sessions that have ended are kept", len(l.sessions))
			}
			l.mu.Unlock()
		}
	})
}

// TestObserversAreRefused: a server that wants a vote, or speaks another protocol, gets nothing. Neither does anyone from
// a member that does not lead.
func TestObserversAreRefused(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		voter := &quorum.Packet{Type: quorum.TypeFollowerInfo, Data: append(binary.BigEndian.AppendUint64(nil, 7), make([]byte, 12)...)}
		for name, first := range map[string][]byte{
			"a voter": voter.Append(nil), "HTTP": []byte("GET / HTTP/1.1\r\nHost: okapi\r\n\r\n"), "a negative length": append(make([]byte, 12), 0x80, 0, 0, 0), "zeros": make([]byte, 64),
		} {
			conn := b.quorum.dial()
			go func() { _, _ = conn.Write(first) }() // The other side may have closed it.
			if n, err := io.Copy(io.Discard, conn); n > 0 || err != nil {
				t.Errorf("%s gets %d bytes, %v", name, n, err)
			}
			_ = conn.Close()
		}
		if all := b.s.Refused(); len(all) != 1 || all[0].ID != 7 || !errors.Is(all[0].Reason, quorum.ErrVoter) {
			t.Errorf("the servers %+v cannot follow, want the voter", all)
		}
		_ = b.join(t, 0).from.Close()
		if all := b.s.Refused(); len(all) > 0 {
			t.Errorf("%+v cannot follow, and has followed", all)
		}
		b.setLeader(1002)
		if _, err := quorum.Observe(b.quorum.dial(), 7, 0, time.Minute); !errors.Is(err, quorum.ErrNotLeader) && !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a member that does not lead: %v", err)
		}
	})
}

// TestElections: a server with a lower number is called back at its own port, and then gets the vote of this member.
func TestElections(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.setLeader(0)
		conn := b.elections.dial()
		go func() { _, _ = conn.Write(quorum.AppendElectionHello(nil, 3, "zk3:3889")) }() // The answer shows an error.
		back := <-b.called
		defer back.Close()
		if b.calls[0] != "10.0.0.1:3889" {
			t.Errorf("the member calls %s", b.calls[0])
		}
		in := bufio.NewReader(back)
		if id, port, err := quorum.ReadElectionHello(in); id != 1001 || port != "3888" || err != nil {
			t.Errorf("it says that it is %d at port %s, %v", id, port, err)
		}
		if _, err := back.Write(append([]byte{0, 0, 0, 40}, make([]byte, 40)...)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // The member answers as soon as there is a leader.
		b.setLeader(1002)
		vote := make([]byte, 44)
		if _, err := io.ReadFull(in, vote); err != nil {
			t.Fatal(err)
		}
		want := []byte{0, 0, 0, 40, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 3, 0xea}
		if !bytes.HasPrefix(vote, want) {
			t.Errorf("the vote is %x, want %x", vote, want)
		}
	})
}

// TestGiveBack: the observers go on alone when they have everything. If one does not answer, they do not.
func TestGiveBack(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		servers := []string{"zk1:2888"}
		if err := giveBack(t, b.s, nil); err == nil || !strings.Contains(err.Error(), "name the servers") {
			t.Errorf("without servers: %v", err)
		}
		if err := giveBack(t, b.s, servers); err == nil || !strings.Contains(err.Error(), "0 of the 1 servers") {
			t.Errorf("without observers: %v", err)
		}
		o := b.join(t, 0)
		defer o.from.Close()
		phase := func() (now command.FollowPhase) {
			b.Read(func(v state.View) { now = v.Following().Phase })
			return now
		}
		b.must(command.Caller{}, create("/a", 0)) // The observer lacks it.
		late := make(chan error)
		go func() { late <- giveBack(t, b.s, servers) }()
		if err := <-late; err == nil || !strings.Contains(err.Error(), "server.7 (10.0.0.1:50000) did not get everything") || phase() != command.GivenBack {
			t.Errorf("with an observer that does not answer: %v, phase %d", err, phase())
		}
		b.must(command.Caller{}, &command.Follow{Term: 1, Phase: command.GivingBack})
		_ = o.from.Close()
		synctest.Wait()
		o = b.join(t, 0)
		b.must(command.Caller{}, create("/b", 0))
		go func() { late <- giveBack(t, b.s, servers) }()
		for {
			o.until(quorum.TypePing)
			synctest.Wait()
			select {
			case err := <-late:
				if err != nil || phase() != command.Following {
					t.Errorf("with an observer that answers: %v, phase %d", err, phase())
				}
				_ = o.from.Close()
				return
			default:
			}
		}
	})
}

func giveBack(t *testing.T, s *Server, servers []string) error {
	steps, err := s.GiveBack(t.Context(), 1, servers, nil, nil)
	for i := 0; err == nil && i < len(steps); i++ {
		err = steps[i]()
	}
	return err
}

type admitAll struct{}

func (admitAll) Offer(context.Context, int64, int64, int64) error { return nil }
func (admitAll) Open() []int64                                    { return []int64{7} }
func (admitAll) CloseBefore(context.Context, int64) error         { return nil }
func (admitAll) RejectNewer(context.Context)                      {}
func (admitAll) Admit(context.Context, int64, int64, int64) (func(int64), error) {
	return func(int64) {}, nil
}
