package zk

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestSlowReaderIsTouched: while a client reads a large reply slowly, its pings are received. Otherwise its session
// would expire.
func TestSlowReaderIsTouched(t *testing.T) {
	inside(t, Options{}, func(d *testServer) {
		d.make("/big", string(make([]byte, 200_000)))
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // The writer has nothing left to do for the handshake.
		c.send(jute.OpGetData, get("/big"))
		for i := range 3 {
			synctest.Wait()
			_ = c.socket.SetWriteDeadline(time.Now().Add(time.Second))
			if _, err := c.socket.Write(requestFrame(jute.XidPing, jute.OpPing, nil)); err != nil {
				t.Fatalf("ping %d is not taken: %v", i, err)
			}
			time.Sleep(3 * time.Second)
		}
		if frame, err := readFrame(c.socket); err != nil || len(frame) < 200_000 {
			t.Errorf("reply of %d bytes, error %v", len(frame), err)
		}
		for range 3 {
			if frame, err := readFrame(c.socket); err != nil || len(frame) != 16 {
				t.Errorf("reply %x to a ping, error %v", frame, err)
			}
		}
	})
}

// TestReadsBehindALargeReply: a client reads a large reply slowly, and sends more reads meanwhile. These are answered
// although other clients write, and although history is not kept for as long as the reply takes.
func TestReadsBehindALargeReply(t *testing.T) {
	inside(t, Options{}, func(d *testServer) {
		d.make("/big", string(make([]byte, 200_000)))
		d.make("/n", "")
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		c.send(jute.OpGetData, get("/big"))
		synctest.Wait()
		c.write(slices.Concat(
			requestFrame(2, jute.OpGetData, get("/n")), requestFrame(3, jute.OpSetData, set("/n", "mine")),
			requestFrame(4, jute.OpGetData, get("/n")), requestFrame(5, jute.OpSetData, set("/n", "")),
		))
		for range 20 {
			d.write("/n")
			time.Sleep(time.Second)
			if _, err := io.CopyN(io.Discard, c.socket, 10_000); err != nil {
				t.Fatal(err)
			}
		}
		_, _ = io.CopyN(io.Discard, c.socket, 4+16+4+68) // the rest of it: frame, header, length of the data and stat
		for xid := byte(2); xid <= 5; xid++ {
			if frame, err := readFrame(c.socket); err != nil || frame[3] != xid {
				t.Fatalf("reply %x, error %v, want that to %d; log:\n%s", frame, err, xid, d.logged())
			}
		}
	})
}

// TestLateReaderIsNotSilent: the time in which the server's reader sends does not count as silence of the client,
// because its requests are not read meanwhile.
func TestLateReaderIsNotSilent(t *testing.T) {
	inside(t, Options{}, func(d *testServer) {
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 4_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		for xid := range byte(3) {
			synctest.Wait() // The writer has nothing left to do.
			c.send(jute.OpExists, get("/"))
			time.Sleep(8 * time.Second)
			if frame, err := readFrame(c.socket); err != nil || frame[3] != xid+1 {
				t.Fatalf("reply %x, error %v", frame, err)
			}
		}
	})
}

// TestLateReaderOfManyIsNotSilent: the same holds between requests that arrived together.
func TestLateReaderOfManyIsNotSilent(t *testing.T) {
	inside(t, Options{MaxRequests: 1}, func(d *testServer) {
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 4_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // The writer has nothing left to do.
		c.write(slices.Concat(requestFrame(1, jute.OpExists, get("/")), requestFrame(2, jute.OpExists, get("/"))))
		time.Sleep(8 * time.Second)
		for xid := range byte(3) {
			if xid == 2 {
				time.Sleep(2 * time.Second)
				c.write(requestFrame(3, jute.OpExists, get("/")))
			}
			if frame, err := readFrame(c.socket); err != nil || frame[3] != xid+1 {
				t.Fatalf("reply %x, error %v, want that to %d; log:\n%s", frame, err, xid+1, d.logged())
			}
		}
	})
}

// TestWaitForAnswersIsNoSilence: the same holds while the reader waits for a goroutine that makes a large answer. After
// that, the client gets its full timeout again.
func TestWaitForAnswersIsNoSilence(t *testing.T) {
	r, now := newReplica(), clock.NewManual(time.Now())
	server := New(Options{Listeners: []net.Listener{newPipes()}, Replica: r, Publisher: r, Clock: now, Random: bytes.NewReader(make([]byte, 16)), Logger: slog.New(slog.DiscardHandler)})
	defer server.srv.notifier.start(r, &server.srv.sessions)()
	now.Advance(time.Second) // 0 stands for no time.
	l := newSocketConn(server.srv, &tape{in: bytes.NewReader(nil)})
	l.execute((&jute.ConnectRequest{TimeoutMS: 4_000}).Append(nil))
	r.carryOut(r.submitted)
	l.flush(math.MaxInt)
	ping := (&jute.RequestHeader{Xid: jute.XidPing, Op: jute.OpPing}).Append(nil)
	l.execute(ping)
	for name, c := range map[string]struct {
		read    func()
		touches int
	}{
		"the next frame": {func() { l.execute(ping) }, 1},
		"the next fill":  {l.flushBeforeFill, 0},
	} {
		heard := false
		// The reader may go on when the connection is free again.
		for try := 0; try < defaultMaxRequests-1 && !heard; try++ {
			touches, read := r.touches, make(chan struct{})
			l.conn.mu.Lock()
			go func() { c.read(); close(read) }()
			runtime.Gosched()
			now.Advance(3 * time.Second)
			l.conn.mu.Unlock()
			<-read
			heard = l.deadlineNS > server.srv.nowNS()+int64(4*time.Second) && r.touches-touches == c.touches
		}
		if !heard {
			t.Errorf("%s comes too late", name)
		}
	}
}

// TestWhoPassesTheBudget: while the requests of other clients use up the budget, a client can open a session, keep it,
// and read. One write of it is taken too, but behind that only pings.
func TestWhoPassesTheBudget(t *testing.T) {
	inside(t, Options{MaxServerBytes: 100}, func(d *testServer) {
		a, b := d.login(), d.login()
		d.replica.set(func() { d.replica.held = true })
		a.send(jute.OpCreate, create("/a", string(make([]byte, 200))))
		a.wantNothing()
		wantUnderWay := func(want int) {
			t.Helper()
			synctest.Wait()
			if n := len(d.replica.pending()); n != want {
				t.Errorf("%d commands under way, want %d", n, want)
			}
		}
		d.dial().sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		wantUnderWay(2)
		b.sendAs(jute.XidPing, jute.OpPing, nil)
		b.recv()
		b.write(slices.Concat(requestFrame(1, jute.OpExists, get("/")), requestFrame(2, jute.OpExists, get("/"))))
		b.recv()
		b.recv()
		b.send(jute.OpCreate, create("/b", ""))
		wantUnderWay(3)
		b.sendAs(jute.XidPing, jute.OpPing, nil)
		b.send(jute.OpCreate, create("/b/c", ""))
		wantUnderWay(3)
		d.replica.set(func() { d.replica.held = false })
		for range 3 {
			if r := b.recv(); r.Err != 0 {
				t.Errorf("reply %+v", r)
			}
		}
		a.recv()
	})
}

// While a flood uses up the budget, freed bytes go to the client that has had the least.
func TestBudgetIsSharedFairly(t *testing.T) {
	inside(t, Options{MaxServerBytes: 100}, func(d *testServer) {
		const loud = 30
		var clients []*client
		for i := range loud + 1 {
			clients = append(clients, d.dialFrom(fmt.Sprint("10.0.0.", i)))
			clients[i].login(&jute.ConnectRequest{TimeoutMS: 10_000, Password: make([]byte, 16), HasReadOnly: true})
		}
		d.replica.set(func() { d.replica.held = true })
		for i, c := range clients {
			size := 10 * smallRequestBytes
			if i == loud {
				size = 2 * smallRequestBytes
			}
			c.send(jute.OpCreate, create(fmt.Sprint("/", i), string(make([]byte, size))))
			synctest.Wait()
		}
		d.replica.set(func() { d.replica.held = false })
		first := clients[0].recv().Zxid
		if behind := clients[loud].recv().Zxid - first; behind != 1 {
			t.Errorf("the small write is %d behind the first one, want 1", behind)
		}
		for _, c := range clients[1:loud] {
			c.recv()
		}
	})
}

// TestBusyReaderKeepsEvents: events that a client has read no longer count as waiting, even if other events always
// wait.
func TestBusyReaderKeepsEvents(t *testing.T) {
	inside(t, Options{MaxEventBytes: 1000}, func(d *testServer) {
		d.make("/big", string(make([]byte, 200_000)))
		d.make("/n", "")
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		c.send(jute.OpAddWatch, &jute.WatchRequest{Path: "/n"})
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		c.send(jute.OpGetData, get("/big"))
		for round := range 100 {
			synctest.Wait()
			d.write("/n")
			c.send(jute.OpGetData, get("/big"))
			for big := false; !big; {
				frame, err := readFrame(c.socket)
				if big = len(frame) > 200_000; err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
			}
		}
	})
}

// TestReaderOfManyLargeRepliesIsTouched: a client that reads several large replies slowly is known to be alive all the
// time, even when there is no room for its next requests.
func TestReaderOfManyLargeRepliesIsTouched(t *testing.T) {
	inside(t, Options{}, func(d *testServer) {
		d.make("/big", string(make([]byte, 700_000)))
		c := d.dialMute()
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		if _, err := readFrame(c.socket); err != nil {
			t.Fatal(err)
		}
		const reads = 8
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for range reads {
				c.send(jute.OpGetData, get("/big"))
			}
			for { // until the connection ends
				if _, err := c.socket.Write(requestFrame(jute.XidPing, jute.OpPing, nil)); err != nil {
					return
				}
				time.Sleep(3 * time.Second)
			}
		}()
		for left := reads * (4 + 16 + 4 + 700_000 + 68); left > 0; {
			time.Sleep(3 * time.Second)
			var unheard time.Duration
			d.replica.set(func() { unheard = time.Since(d.replica.heard) })
			if unheard > 3*time.Second {
				t.Fatalf("%v without news of the client, %d bytes before the end", unheard, left)
			}
			n, err := io.CopyN(io.Discard, c.socket, min(int64(left), 70_000))
			if left -= int(n); err != nil {
				t.Fatalf("%d bytes before the end: %v", left, err)
			}
		}
		_ = c.socket.Close()
		<-ended
	})
}

// TestMuteClientLeavesTheBudget: a decided write no longer counts against the budget, even if the client does not read
// the answer.
func TestMuteClientLeavesTheBudget(t *testing.T) {
	inside(t, Options{MaxServerBytes: 50_000}, func(d *testServer) {
		d.make("/big", string(make([]byte, 200_000)))
		d.make("/n", "")
		mute, other := d.dialMute(), d.login()
		mute.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		if _, err := readFrame(mute.socket); err != nil {
			t.Fatal(err)
		}
		mute.send(jute.OpGetData, get("/big"))
		synctest.Wait()
		mute.send(jute.OpSetData, set("/n", string(make([]byte, 60_000))))
		synctest.Wait()
		before := time.Now()
		other.want(0, jute.OpSetData, set("/n", string(make([]byte, 2*smallRequestBytes))))
		if waited := time.Since(before); waited > 0 {
			t.Errorf("a write waited for %v", waited)
		}
	})
}

// TestTouchedOnce: requests that arrive together are one touch of the session. Later requests are another one.
func TestTouchedOnce(t *testing.T) {
	c, _ := plainConn(t)
	r := c.srv.replica.(*replica)
	frame, before := requestFrame(1, jute.OpExists, get("/"))[jute.FrameHeaderBytes:], r.touches
	for _, at := range []int64{5, 5, 5, 6, 6} {
		c.receive(frame, at)
	}
	if n := r.touches - before; n != 2 {
		t.Errorf("the client was heard of %d times, want 2", n)
	}
}
