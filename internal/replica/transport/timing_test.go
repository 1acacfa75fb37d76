package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/memnet"
)

// bubble runs f with a clock that jumps ahead when all goroutines wait.
func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

func contextDone(t *testing.T) (context.Context, context.CancelFunc) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx, cancel
}

// pipeListener accepts the connections of its dial method. It is the only port of an unbuffered network in memory.
type pipeListener struct {
	net.Listener
	network *memnet.Network
	name    string
	// dialed counts the connections. deaf drops what is written in either direction.
	dialed atomic.Int64
	deaf   atomic.Bool
	// bytesPerSecond is the rate at which each connection carries the caller's bytes. 0 means no limit.
	bytesPerSecond atomic.Int64
}

func newPipeListener(name string) *pipeListener {
	network := &memnet.Network{Unbuffered: true}
	l, _ := network.Listen("tcp", "192.0.2.1:1") // All ports of a new network are free.
	return &pipeListener{Listener: l, network: network, name: name}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &swallower{conn, &l.deaf}, nil
}

func (l *pipeListener) Addr() net.Addr { return pipeAddr(l.name) }

type pipeAddr string

func (pipeAddr) Network() string  { return "tcp" }
func (a pipeAddr) String() string { return string(a) }

func (l *pipeListener) dial(ctx context.Context) (net.Conn, error) {
	l.dialed.Add(1)
	conn, err := l.network.Dial(ctx, "tcp", l.Listener.Addr().String())
	if err != nil {
		return nil, err
	}
	return &slow{swallower{conn, &l.deaf}, &l.bytesPerSecond}, nil
}

// swallower reports success for writes that are lost while deaf is set. A socket does the same when its packets are
// dropped on the way.
type swallower struct {
	net.Conn
	deaf *atomic.Bool
}

func (s *swallower) Write(b []byte) (int, error) {
	if s.deaf.Load() {
		return len(b), nil
	}
	return s.Conn.Write(b)
}

// slow delays writes.
type slow struct {
	swallower
	bytesPerSecond *atomic.Int64
}

func (s *slow) Write(b []byte) (int, error) {
	if rate := s.bytesPerSecond.Load(); rate > 0 {
		time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(rate))
	}
	return s.swallower.Write(b)
}

// pipePair runs two members that are connected in memory.
func pipePair(t *testing.T) (a, b *node, toB *pipeListener) {
	la, lb := newPipeListener("a:1"), newPipeListener("b:2")
	with := func(o *Options) {
		o.Peers = map[uint64][]string{1: {"a:1"}, 2: {"b:2"}}
		o.BackoffMax = time.Second
		o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			if address == "a:1" {
				return la.dial(ctx)
			}
			return lb.dial(ctx)
		}
	}
	return start(t, 1, la, with), start(t, 2, lb, with), lb
}

func TestSilentLinkIsNoticedAndReplaced(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b, toB := pipePair(t)
		synctest.Wait()
		time.Sleep(time.Minute) // Idle links stay up.
		if s, _ := a.statusOf(2); !s.Linked || time.Since(s.Since) < time.Minute {
			t.Fatalf("idle link did not last: %+v\n%s", s, a.log)
		}
		drain(a.unreachable)
		toB.deaf.Store(true)
		time.Sleep(5*time.Second + 2*time.Second)
		synctest.Wait()
		if s, _ := a.statusOf(2); s.Linked {
			t.Fatal("link without any answer is still up")
		}
		if s, _ := b.statusOf(1); s.Receiving {
			t.Error("the receiver did not notice")
		}
		if len(a.unreachable) == 0 {
			t.Error("nobody was told")
		}
		toB.deaf.Store(false)
		time.Sleep(6 * time.Second)
		synctest.Wait()
		if s, _ := a.statusOf(2); !s.Linked {
			t.Errorf("the link did not come back:\n%s", a.log)
		}
		a.end()
		b.end()
	})
}

// TestSlowLinkIsNotADeadLink sends the largest frame at 64 KiB a second. The ping waits behind it for minutes.
func TestSlowLinkIsNotADeadLink(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newPipeListener("b:2")
		a := start(t, 1, newPipeListener("a:1"), func(o *Options) {
			o.Peers = map[uint64][]string{2: {"b:2"}}
			o.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return l.dial(ctx) }
		})
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := decodeHelloFrom(conn); err != nil {
			t.Fatal(err)
		}
		said := answer{verdict: accepted, version: 1, cluster: testCluster, member: 2}
		if _, err := conn.Write(said.encode()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		a.Send(2, make([]byte, FrameBytesMaxV1))
		chunk := make([]byte, chunkBytes)
		for i := range FrameBytesMaxV1 / chunkBytes {
			if _, err := io.ReadFull(conn, chunk); err != nil {
				t.Fatalf("after %d s: %v\n%s", i, err, a.log)
			}
			time.Sleep(time.Second)
		}
		if s, _ := a.statusOf(2); !s.Linked {
			t.Errorf("link ended:\n%s", a.log)
		}
		a.end()
	})
}

// TestSmallFramesPassLargeOnes: on a link of 1 MiB a second, a heartbeat does not wait for the 8 MiB of entries that
// were sent before it.
func TestSmallFramesPassLargeOnes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b, toB := pipePair(t)
		synctest.Wait()
		toB.bytesPerSecond.Store(1 << 20)
		began := time.Now()
		for range 8 {
			a.SendBulk(2, make([]byte, 1<<20))
		}
		a.Send(2, []byte("heartbeat"))
		if got := <-b.frames; string(got.frame) != "heartbeat" || time.Since(began) > 10*time.Millisecond {
			t.Errorf("%d bytes come first, after %v", len(got.frame), time.Since(began))
		}
		for range 8 {
			<-b.frames
		}
		if took := time.Since(began); took < 8*time.Second {
			t.Errorf("the link is not slow: %v", took)
		}
		a.end()
		b.end()
	})
}

func TestSnapshotKeepsItsPace(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b, _ := pipePair(t)
		a.options.SnapshotBytesPerSecond = 1 << 20 // It is read when a snapshot begins.
		b.onSnapshot = func(_ uint64, _ []byte, body io.Reader) error {
			_, err := io.Copy(io.Discard, body)
			return err
		}
		synctest.Wait()
		began := time.Now()
		a.SendSnapshot(2, []byte("header"), &source{Reader: bytes.NewReader(make([]byte, 4<<20))})
		if got := <-a.sent; !got.ok {
			t.Errorf("not sent:\n%s", a.log)
		}
		if took := time.Since(began); took < 4*time.Second || took > 6*time.Second {
			t.Errorf("4 MiB at 1 MiB/s took %v", took)
		}
		a.end()
		b.end()
	})
}

// A member that cannot store snapshots does not get one right after the other, even if the sender starts the next one
// as soon as it learns that the last one has failed.
func TestSnapshotsThatFailAreSpread(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b, _ := pipePair(t)
		full := errors.New("no space left")
		b.onSnapshot = func(_ uint64, _ []byte, body io.Reader) error {
			_, err := io.Copy(io.Discard, body)
			return cmp.Or(full, err)
		}
		synctest.Wait()
		send := func() (ok bool) {
			a.SendSnapshot(2, []byte("header"), &source{Reader: bytes.NewReader(make([]byte, 100))})
			return (<-a.sent).ok
		}
		began := time.Now()
		for range 30 {
			if send() {
				t.Fatal("stored")
			}
		}
		if took := time.Since(began); took < 5*time.Minute || took > 15*time.Minute {
			t.Errorf("30 attempts within %v", took)
		}
		full = nil
		if !send() {
			t.Errorf("not sent:\n%s", a.log)
		}
		full, began = errors.New("no space left"), time.Now()
		if send(); time.Since(began) > 5*time.Second {
			t.Errorf("the first failure after a success is told after %v", time.Since(began))
		}
		a.end()
		b.end()
	})
}

func TestHandshakeThatStallsIsClosed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newPipeListener("b:2")
		b := start(t, 2, l, nil)
		conn, err := l.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := conn.Write([]byte(magic)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, conn); err != nil {
			t.Error(err)
		}
		if waited := time.Since(began); waited != 5*time.Second {
			t.Errorf("closed after %v", waited)
		}
		b.end()
	})
}

func TestHandshakeCapClosesTheOldest(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newPipeListener("b:2")
		b := start(t, 2, l, func(o *Options) {
			o.HandshakesMax = 2
			o.Peers = map[uint64][]string{1: {"a:1"}}
			o.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("not dialed here") }
		})
		began := time.Now()
		first, err := l.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		second, err := l.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, oldest := range []net.Conn{first, second} {
			if _, err := l.dial(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, oldest); err != nil {
				t.Error(err)
			}
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the oldest two gave way only after %v", waited)
		}
		// A peer can still connect between the callers that stall.
		peer, err := l.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		h := rawHello(1, 2)
		if _, err := peer.Write(h.encode("")); err != nil {
			t.Fatal(err)
		}
		if a, err := readAnswer(peer); err != nil || a.verdict != accepted {
			t.Errorf("peer: %v, %v", a.verdict, err)
		}
		b.end()
	})
}

// TestSilentCallers: a link from a caller that sends nothing more ends after LinkTimeout, and that of a removed member
// at once. The feature level of a caller is known even if nothing answers at its address. An attempt to dial it ends
// after DialTimeout.
func TestSilentCallers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l, dialed := newPipeListener("b:2"), make(chan time.Duration, 1000)
		b := start(t, 2, l, func(o *Options) {
			o.DialTimeout, o.LinkTimeout = 3*time.Second, 7*time.Second
			o.Peers = map[uint64][]string{1: {"127.0.0.1:1"}}
			o.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
				began := time.Now()
				<-ctx.Done()
				dialed <- time.Since(began)
				return nil, ctx.Err()
			}
		})
		h := rawHello(1, 2)
		h.feature = 9
		for _, h.kind = range []linkKind{linkFrames, linkQuick} {
			for _, removed := range []bool{false, true} {
				h.attempt++
				caller, err := l.dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if _, err := caller.Write(h.encode("")); err != nil {
					t.Fatal(err)
				}
				if a, err := readAnswer(caller); err != nil || a.verdict != accepted {
					t.Fatalf("kind %d: %v, %v", h.kind, a.verdict, err)
				}
				synctest.Wait()
				if s, _ := b.statusOf(1); s.Feature != 9 {
					t.Errorf("kind %d: the feature level of the caller is %d, want 9", h.kind, s.Feature)
				}
				began, want := time.Now(), 7*time.Second
				if removed {
					b.RemovePeer(1)
					want = 0
				}
				_, _ = io.Copy(io.Discard, caller)
				if waited := time.Since(began); waited != want {
					t.Errorf("kind %d, removed %v: closed after %v, want %v", h.kind, removed, waited, want)
				}
				synctest.Wait()
				if s, known := b.statusOf(1); known && (s.LinksBroken == 1) != (h.kind == linkFrames) || s.LinksLost != 0 {
					t.Errorf("kind %d: %d links broken, %d lost", h.kind, s.LinksBroken, s.LinksLost)
				}
				b.AddPeer(1, []string{"127.0.0.1:1"})
			}
		}
		b.end()
		var longest time.Duration // An attempt ends earlier if the member is removed, or is only asked who it is.
		for len(dialed) > 0 {
			longest = max(longest, <-dialed)
		}
		if longest != 3*time.Second {
			t.Errorf("the longest attempt to dial ended after %v, want 3s", longest)
		}
	})
}

func TestDialingBacksOffToASecond(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b, toB := pipePair(t)
		synctest.Wait()
		b.end()
		time.Sleep(10 * time.Second)
		before := toB.dialed.Load()
		time.Sleep(100 * time.Second)
		// Each pause is between half a second and a second.
		if n := toB.dialed.Load() - before; n < 99 || n > 201 {
			t.Errorf("%d attempts in 100 s", n)
		}
		a.end()
	})
}

func TestPeerThatDialsUsIsDialedSoon(t *testing.T) {
	bubble(t, func(t *testing.T) {
		la, lb := newPipeListener("a:1"), newPipeListener("b:2")
		var open atomic.Bool
		with := func(o *Options) {
			o.Peers = map[uint64][]string{1: {"a:1"}, 2: {"b:2"}}
			o.BackoffMax = time.Hour
			o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
				if !open.Load() {
					return nil, errors.New("connection refused")
				}
				if address == "a:1" {
					return la.dial(ctx)
				}
				return lb.dial(ctx)
			}
		}
		a := start(t, 1, la, with)
		time.Sleep(24 * time.Hour) // The pauses are long by now.
		open.Store(true)
		b := start(t, 2, lb, with)
		time.Sleep(time.Second)
		synctest.Wait()
		if s, _ := a.statusOf(2); !s.Linked {
			t.Error("a peer that is known to be back is not dialed")
		}
		a.end()
		b.end()
	})
}

func TestLineLimit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newLineLimit()
		if !l.allow("a") || l.allow("a") || !l.allow("b") {
			t.Error("each subject has one line")
		}
		l.reset("a")
		if !l.allow("a") {
			t.Error("a reset subject may speak")
		}
		time.Sleep(linePeriod)
		if !l.allow("b") {
			t.Error("a minute later there is another line")
		}
		for i := range 10 * lineKeysMax {
			l.allow(string(rune(i)))
		}
		if len(l.last) > lineKeysMax {
			t.Errorf("%d subjects remembered", len(l.last))
		}
		if l.persists("full") != true {
			t.Error("a state that cannot be remembered does not persist")
		}
		time.Sleep(linePeriod)
		if !l.allow("c") || !l.allow("d") {
			t.Error("old subjects leave no space for new ones")
		}
		for _, step := range []struct {
			after time.Duration
			want  bool
		}{{0, false}, {warningDelay - 1, false}, {1, true}, {linePeriod - warningDelay - 1, true}, {1, false}} {
			time.Sleep(step.after)
			if got := l.persists("e"); got != step.want {
				t.Errorf("%v after the last time, the state persists: %v, want %v", step.after, got, step.want)
			}
		}
	})
}

// TestForeignCallersHideNoLines: a process that is not a member can connect under as many ids as it likes. The lines
// about members, and about refused callers with the id of a member, are still written.
func TestForeignCallersHideNoLines(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a := start(t, 1, newPipeListener("a:1"), nil)
		defer a.end()
		a.SetPeers(map[uint64][]string{2: nil})
		conn, other := net.Pipe()
		defer func() { _, _ = conn.Close(), other.Close() }()
		lines := func() int { return strings.Count(a.log.String(), "rejected connection") }
		for i := range uint64(2 * lineKeysMax) {
			a.acceptor.logRefused(conn, hello{from: 100 + i}, errRefused)
		}
		if n := lines(); n != lineKeysMax {
			t.Errorf("%d lines about foreign callers, want %d", n, lineKeysMax)
		}
		for _, member := range []uint64{1, 2} {
			before := lines()
			for range 2 {
				a.acceptor.logRefused(conn, hello{from: member}, errRefused)
			}
			if n := lines() - before; n != 1 {
				t.Errorf("%d lines about a refused caller with the id of member %d, want 1", n, member)
			}
		}
		if !a.lines.allow(a.peer(2).subject()) {
			t.Error("the line about a member that is not connected is missing")
		}
	})
}
