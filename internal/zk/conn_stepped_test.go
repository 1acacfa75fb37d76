package zk

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestSteppedServer steps two connections of one session by hand.
func TestSteppedServer(t *testing.T) {
	r := newReplica()
	d := NewSteppedServer(Options{Replica: r, Publisher: r, Pin: r, Clock: clock.Real{}, Random: bytes.NewReader(make([]byte, 16))})
	woken := 0
	enter := func(m *jute.ConnectRequest) (*SteppedConn, jute.ConnectResponse) {
		v := d.Connect(netip.AddrPort{}, func() { woken++ })
		v.Receive(m.Append(nil))
		if v.HasRoom() {
			t.Error("a connection has room for requests before it has a session")
		}
		woken = 0
		r.carryOut(r.pending())
		r.taken = len(r.submitted)
		if woken == 0 {
			t.Error("nobody is woken when the session is there")
		}
		out, end := v.Advance()
		if end != nil || !v.HasRoom() {
			t.Fatalf("not let in: %v", end)
		}
		var in jute.Reader
		in.Reset(out[jute.FrameHeaderBytes:])
		var a jute.ConnectResponse
		a.Decode(&in)
		return v, a
	}
	first, a := enter(&jute.ConnectRequest{TimeoutMS: 10_000})
	first.Receive((&jute.PathRequest{Path: "/"}).Append((&jute.RequestHeader{Xid: 1, Op: jute.OpSync}).Append(nil)))
	if out, _ := first.Advance(); len(out) > 0 {
		t.Error("a sync is answered before its round")
	}
	d.Sync()(nil)
	if out, end := first.Advance(); len(out) == 0 || end != nil || d.Sync() != nil {
		t.Errorf("the sync is answered with %x, %v", out, end)
	}
	first.Receive(watched("/").Append((&jute.RequestHeader{Xid: 2, Op: jute.OpGetData}).Append(nil)))
	first.Advance()
	woken = 0
	r.do(command.Caller{}, &command.SetData{Path: "/", Version: -1})
	if out, _ := first.Advance(); woken == 0 || len(out) == 0 {
		t.Errorf("a client with a watch is woken %d times, and gets %x", woken, out)
	}
	second, _ := enter(&jute.ConnectRequest{TimeoutMS: 10_000, SessionID: a.SessionID, Password: a.Password})
	if out, end := first.Advance(); !errors.Is(end, errSessionGone) || first.HasRoom() || len(out) > 0 {
		t.Errorf("the connection that was left goes on: %x, %v", out, end)
	}
	first.Close()
	second.Close()
	if len(d.srv.notifier.conns)+len(d.srv.sessions.conns) > 0 {
		t.Error("connections that are closed are remembered")
	}
}

// A sync that comes during a round needs a new one: the round asked for the index before the sync came.
func TestSyncWaitsForItsOwnRound(t *testing.T) {
	c, _ := plainConn(t)
	d := &SteppedServer{c.srv}
	sync := func() {
		c.receive((&jute.PathRequest{Path: "/"}).Append((&jute.RequestHeader{Xid: 1, Op: jute.OpSync}).Append(nil)), 0)
	}
	sync()
	end := d.Sync()
	sync()
	end(nil)
	c.advance(0)
	if left := c.queue.len(); left != 1 {
		t.Errorf("%d syncs wait after the round of the first, want 1", left)
	}
}

// TestSessionWithoutPassword: without random numbers, there is no session.
func TestSessionWithoutPassword(t *testing.T) {
	r := newReplica()
	c := NewSteppedServer(Options{Replica: r, Publisher: r, Pin: r, Clock: clock.Real{}, Random: bytes.NewReader(nil)}).Connect(netip.AddrPort{}, func() {})
	c.Receive((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
	if out, end := c.Advance(); len(out) > 0 || end == nil || !strings.Contains(end.Error(), "draw password: EOF") || len(r.submitted) > 0 {
		t.Errorf("the client gets %x, and the connection ends with %v; %d commands were submitted", out, end, len(r.submitted))
	}
}
