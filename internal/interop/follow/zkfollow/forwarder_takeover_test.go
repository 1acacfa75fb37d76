package zkfollow

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// outcome is what a client of a Forwarder gets.
type outcome struct {
	result state.Result
	err    error
}

// forwarding is a Forwarder with two clients, beside a ZooKeeper that the test plays.
type forwarding struct {
	t    *testing.T
	f    *Forwarder
	a    *followtest.Member
	l    *sourceConn
	zxid int64
	sent map[int64]uint64 // the number of the last request of each session
}

// forward runs a Forwarder, and opens the sessions 8 and 9.
func forward(t *testing.T, play func(w *forwarding)) {
	synctest.Test(t, func(t *testing.T) {
		s, a := &source{t, make(chan net.Conn, 1)}, followtest.NewMember()
		a.Must(&command.Follow{Term: 1, Phase: command.Copying, Servers: []string{"zk1:2888"}})
		a.Must(&command.Follow{Term: 1, Phase: command.Following, Servers: []string{"zk1:2888"}, Zxid: 1 << 32})
		w := &forwarding{t: t, a: a, zxid: 1 << 32, sent: map[int64]uint64{}}
		w.f = NewForwarder(withRecords(Options{Member: a, Log: slog.New(slog.DiscardHandler), Dial: s.dial}), 7)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- w.f.Run(ctx) }()
		for _, id := range []int64{8, 9} {
			opened := w.submit(0, &command.OpenSession{ID: id, Timeout: 4000})
			if w.l == nil {
				w.l = s.accept(1<<62 | 1)
				w.l.send(quorum.TypeNewLeader, 1<<32, nil)
				w.l.skip(4 + 8 + 4 + 4)
				w.l.send(quorum.TypeUpToDate, -1, nil)
			}
			w.commit(w.receive(), jute.OpCreateSession, jute.AppendInt32(nil, 4000))
			if o := <-opened; o.err != nil || o.result.Code != state.OK {
				t.Fatalf("the session was not opened: %+v", o)
			}
		}
		play(w)
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// submit submits a command as the connection of a client does.
func (w *forwarding) submit(session int64, c command.Command) chan outcome {
	done := make(chan outcome, 1)
	caller := command.Caller{Protocol: command.ZooKeeper}
	if session != 0 {
		w.sent[session]++
		caller.Session, caller.Generation, caller.Sequence = session, 1, w.sent[session]
	}
	go func() { // It ends when the test reads the request.
		if err := w.f.Submit(caller, c, func(r state.Result, err error) { done <- outcome{r, err} }); err != nil {
			done <- outcome{err: err}
		}
	}()
	return done
}

// forwarded is a request that the ZooKeeper has got.
type forwarded struct {
	session int64
	number  int32
}

func (w *forwarding) receive() forwarded {
	head := w.l.skip(4 + 8 + 4)
	r := &jute.Reader{}
	r.Reset(w.l.skip(int(binary.BigEndian.Uint32(head[12:]))))
	w.l.skip(4) // no identities
	return forwarded{r.Int64(), r.Int32()}
}

// commit answers a request by a transaction, which the cluster gets too.
func (w *forwarding) commit(r forwarded, op jute.OpCode, record []byte) {
	w.t.Helper()
	w.zxid++
	b := transaction(r.session, r.number, w.zxid, op, record)
	w.l.send(quorum.TypeInform, w.zxid, b)
	change, err := zkfile.DecodeTransaction(b)
	if err != nil {
		w.t.Fatal(err)
	}
	change.Term = 1
	w.a.Must(change)
	synctest.Wait()
}

func create(path string) command.Command {
	return &command.Create{Path: path, ACL: []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL}
}

// createRecord is the transaction for it, without its head.
func createRecord(path string) []byte {
	return jute.AppendInt32(jute.AppendBool(jute.AppendInt32(jute.AppendBytes(jute.AppendString(nil, path), nil), -1), false), 1)
}

// TestRequestsWaitForTakeover: while the cluster replaces a ZooKeeper that runs, requests wait. Then the cluster does
// them, in the same sessions. A client whose last request has no outcome must not go on: the cluster may lack that
// request.
func TestRequestsWaitForTakeover(t *testing.T) {
	forward(t, func(w *forwarding) {
		first := w.submit(8, create("/a"))
		w.commit(w.receive(), jute.OpCreate, createRecord("/a"))
		if o := <-first; o.err != nil || o.result.Code != state.OK {
			t.Fatalf("a request before the takeover: %+v", o)
		}
		lost := w.submit(9, create("/lost"))
		late := w.receive()
		w.a.Must(&command.Follow{Term: 1, Phase: command.TakingOver})
		synctest.Wait()
		waits, behindLost := w.submit(8, create("/b")), w.submit(9, create("/c"))
		synctest.Wait()
		if len(waits)+len(behindLost) > 0 {
			t.Error("a request was answered during the takeover")
		}
		w.a.Must(&command.Follow{Term: 1, Phase: command.NotFollowing})
		// The ZooKeeper has done this request too late.
		_, _ = w.l.Write((&quorum.Packet{Type: quorum.TypeInform, Zxid: w.zxid + 1, Data: transaction(late.session, late.number, w.zxid+1, jute.OpCreate, createRecord("/lost"))}).Append(nil))
		if o := <-lost; !errors.Is(o.err, command.Unknown) {
			t.Errorf("a request that the cluster has not got from the ZooKeeper: %+v", o)
		}
		if o := <-waits; o.err != nil || o.result.Code != state.OK {
			t.Errorf("a request that has waited: %+v", o)
		}
		if o := <-behindLost; o.err == nil && o.result.Code == state.OK {
			t.Error("a request was done though the one before it was not")
		}
		if o := <-w.submit(8, create("/d")); o.err != nil || o.result.Code != state.OK {
			t.Errorf("a request after the takeover: %+v", o)
		}
		w.a.Want(t, "after the takeover", "/a= /b= /d= at 0x1000100000002")
	})
}

// TestRequestsGoOnAfterFailedTakeover: if the takeover fails, the ZooKeeper gets the requests that have waited.
func TestRequestsGoOnAfterFailedTakeover(t *testing.T) {
	forward(t, func(w *forwarding) {
		w.a.Must(&command.Follow{Term: 1, Phase: command.TakingOver})
		synctest.Wait()
		waits := w.submit(8, create("/a"))
		synctest.Wait()
		w.a.Must(&command.Follow{Term: 1, Phase: command.Following})
		w.commit(w.receive(), jute.OpCreate, createRecord("/a"))
		if o := <-waits; o.err != nil || o.result.Code != state.OK {
			t.Errorf("a request that has waited: %+v", o)
		}
		w.a.Want(t, "after the takeover has failed", "/a= at 0x100000003")
	})
}

// A session counts as held only when the ZooKeeper has answered its last request.
func TestPendingSessionIsNotHeld(t *testing.T) {
	forward(t, func(w *forwarding) {
		w.submit(9, create("/slow"))
		slow := w.receive()
		err := w.f.o.Records.Set(w.t.Context(), func(r *follow.Record) { r.Cutover.Running = true })
		w.a.Must(&command.Follow{Term: 1, Phase: command.TakingOver})
		synctest.Wait()
		before := w.f.o.Records.Load().Cutover.Held
		w.commit(slow, jute.OpCreate, createRecord("/slow"))
		if after := w.f.o.Records.Load().Cutover.Held; err != nil || !slices.Equal(before, []int64{8}) || !slices.Equal(after, []int64{8, 9}) {
			t.Errorf("held are %v, and then %v: %v", before, after, err)
		}
	})
}
