package zkfollow

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// transaction encodes one as a leader sends it.
func transaction(session int64, request int32, zxid int64, op jute.OpCode, record []byte) []byte {
	b := jute.AppendInt64(jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(nil, session), request), zxid), 1000)
	return append(jute.AppendInt32(b, int32(op)), record...)
}

// TestForwarder: a client of this member writes at the ZooKeeper. It gets the answer when the change is shown here, and
// loses its session if the connection ends before.
func TestForwarder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a := &source{t, make(chan net.Conn, 1)}, followtest.NewMember()
		a.Must(&command.Follow{Term: 1, Phase: command.Copying})
		a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: 1 << 32})
		f := NewForwarder(withRecords(Options{Servers: []string{"zk1:2888"}, Member: a, Log: slog.New(slog.DiscardHandler), Dial: s.dial}), 7)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- f.Run(ctx) }()
		type outcome struct {
			result state.Result
			err    error
		}
		done := make(chan outcome, 1)
		submit := func(session int64, c command.Command) {
			go func() { // It ends when the test reads the request.
				if err := f.Submit(command.Caller{Session: session}, c, func(r state.Result, err error) { done <- outcome{r, err} }); err != nil {
					t.Errorf("%v: %v", c.Kind(), err)
				}
			}()
		}
		if err := f.Submit(command.Caller{Session: 9}, &command.CloseSession{}, nil); !errors.Is(err, command.NotDone) {
			t.Errorf("a session of an earlier connection writes: %v", err)
		}

		submit(0, &command.OpenSession{ID: 9, Timeout: 4000})
		l := s.accept(1<<62 | 1)
		l.send(quorum.TypeTruncate, 1<<32, nil)
		l.send(quorum.TypeNewLeader, 1<<32, nil)
		l.skip(4 + 8 + 4 + 4)
		l.send(quorum.TypeUpToDate, -1, nil)
		// commit answers the next request by a transaction, which the cluster applies later.
		commit := func(zxid int64, op jute.OpCode, wantOp jute.OpCode, record []byte) {
			t.Helper()
			head := l.skip(4 + 8 + 4)
			data := l.skip(int(binary.BigEndian.Uint32(head[12:])))
			l.skip(4) // no identities
			r := &jute.Reader{}
			r.Reset(data)
			session, request, got := r.Int64(), r.Int32(), jute.OpCode(r.Int32())
			if session != 9 || got != wantOp {
				t.Errorf("the ZooKeeper got a request %d of session %d, want %d", got, session, wantOp)
			}
			b := transaction(session, request, zxid, op, record)
			l.send(quorum.TypeInform, zxid, b)
			synctest.Wait()
			select {
			case o := <-done:
				t.Errorf("the client has its answer before the change is shown here: %+v", o)
			default:
			}
			change, err := zkfile.DecodeTransaction(b)
			if err != nil {
				t.Fatal(err)
			}
			change.Term = 1
			a.Must(change)
		}
		commit(1<<32+1, jute.OpCreateSession, jute.OpCreateSession, jute.AppendInt32(nil, 4000))
		if o := <-done; o.err != nil || o.result.Code != state.OK || o.result.Body.(*state.SessionResult).ID != 9 {
			t.Fatalf("the session was not opened: %+v", o)
		}
		if !f.Touch(9, 4000) || f.Touch(10, 4000) {
			t.Error("only the session of this member can be kept alive here")
		}
		submit(9, &command.Create{Path: "/a-", Data: []byte("x"), ACL: []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, Flags: command.FlagSequential, TTL: command.NoTTL})
		record := jute.AppendInt32(jute.AppendBool(jute.AppendInt32(jute.AppendBytes(jute.AppendString(nil, "/a-0000000004"), []byte("x")), -1), false), 1)
		commit(1<<32+2, jute.OpCreate, jute.OpCreate, record)
		if o := <-done; o.err != nil || o.result.Body.(*state.CreateResult).Path != "/a-0000000004" {
			t.Errorf("create: %+v", o)
		}
		submit(9, &command.Delete{Path: "/none", Version: -1})
		commit(1<<32+3, jute.OpError, jute.OpDelete, jute.AppendInt32(nil, int32(jute.CodeNoNode)))
		if o := <-done; o.err != nil || o.result.Code != state.NoNode {
			t.Errorf("delete of nothing: %+v", o)
		}
		if err := f.Submit(command.Caller{Session: 9}, &command.SetData{Path: "/a", Data: make([]byte, 1<<20)}, nil); !errors.Is(err, command.TooLarge) {
			t.Errorf("a request that the ZooKeeper would not accept: %v", err)
		}
		submit(0, &command.AttachSession{ID: 9, Timeout: 4000, Password: [command.PasswordSize]byte{1}})
		if o := <-done; o.err != nil || o.result.Code != state.SessionExpired {
			t.Errorf("a client with a wrong password: %+v", o)
		}
		submit(9, &command.Delete{Path: "/a-0000000004", Version: -1})
		l.skip(4 + 8 + 4)
		_ = l.Close()
		if o := <-done; !errors.Is(o.err, command.Unknown) {
			t.Errorf("the connection ended before the outcome, and the client got %+v", o)
		}
		synctest.Wait()
		if f.Touch(9, 4000) {
			t.Error("a session is kept alive without a connection")
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// TestAnswersAfterEvents: an answer never shows more than the events that the client has. Otherwise the client's next
// read would go back.
func TestAnswersAfterEvents(t *testing.T) {
	a := followtest.NewMember()
	a.Must(&command.Follow{Term: 1, Phase: command.Copying})
	a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: 1<<32 + 2})
	a.Behind = &state.Publication{Zxid: 1 << 32, Seq: 1}
	var got []state.Result
	l := newLink(a, nil)
	l.answers = []answer{{request: &request{done: func(r state.Result, _ error) { got = append(got, r) }}, zxid: 1<<32 + 1}}
	if l.answerNext() || len(got) > 0 {
		t.Errorf("the client has its answer before the events: %+v", got)
	}
	a.Behind = &state.Publication{Zxid: 1<<32 + 1, Seq: 2}
	if !l.answerNext() || len(got) != 1 || got[0].Zxid != 1<<32+1 || got[0].Seq != 2 {
		t.Errorf("the answer is %+v, want one at the position of the events", got)
	}
}

// TestLateOutcomeIsUnknown: the ZooKeeper has done a request, but this cluster had taken over before it got the
// transaction. The client must not hear that its change was made.
func TestLateOutcomeIsUnknown(t *testing.T) {
	a := followtest.NewMember()
	a.Must(&command.Follow{Term: 1, Phase: command.Copying})
	a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: 1<<32 + 2})
	a.Must(&command.Follow{Term: 1, Phase: command.NotFollowing})
	var got []error
	done := func(_ state.Result, err error) { got = append(got, err) }
	l := newLink(a, nil)
	l.answers = []answer{{request: &request{done: done}, zxid: 1<<32 + 2}, {request: &request{done: done}, zxid: 1<<32 + 3}}
	l.end()
	if len(got) != 2 || got[0] != nil || !errors.Is(got[1], command.Unknown) {
		t.Errorf("the clients got %v, want success and an unknown outcome", got)
	}
}

// While pings wait behind transactions, the ZooKeeper still hears of each session that this member confirms.
func TestSessionsAreReportedDuringBacklog(t *testing.T) {
	forward(t, func(w *forwarding) {
		for range 10 {
			time.Sleep(time.Second)
			if !w.f.Touch(9, 4000) {
				w.t.Fatal("the session is not confirmed")
			}
			w.zxid++
			w.l.send(quorum.TypeInform, w.zxid, created(w.zxid, "/a"))
			if got := w.receive(); got != (forwarded{9, 4000}) {
				w.t.Fatalf("the report has the session and timeout %v", got)
			}
		}
	})
}
