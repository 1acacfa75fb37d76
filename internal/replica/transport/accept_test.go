package transport

import (
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// failing is a listener whose next calls of Accept fail.
type failing struct {
	*pipeListener
	fails atomic.Int64
}

func (l *failing) Accept() (net.Conn, error) {
	if l.fails.Add(-1) >= 0 {
		return nil, syscall.EMFILE
	}
	return l.pipeListener.Accept()
}

// TestNoFileForAConnection: while no file descriptor is free, a member tries again and again, at growing intervals. It
// logs that once. When a connection has come, the intervals are short again.
func TestNoFileForAConnection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := &failing{pipeListener: newPipeListener("b:2")}
		l.fails.Store(12)
		b := start(t, 2, l, func(*Options) {})
		for i, within := range [][2]time.Duration{{5 * time.Second, 6 * time.Second}, {0, 0}, {time.Millisecond, 5 * time.Millisecond}} {
			began := time.Now()
			if i == 1 {
				l.fails.Store(1) // for the call after this connection
			}
			conn, err := l.dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took < within[0] || took > within[1] {
				t.Errorf("connection %d is accepted after %v, want %v to %v", i, took, within[0], within[1])
			}
			_ = conn.Close()
			synctest.Wait()
		}
		if n := strings.Count(b.log.String(), "cannot accept connections from members"); n != 1 {
			t.Errorf("it is logged %d times", n)
		}
		b.end()
	})
}

// TestFinishedHandshakeStays: a connection whose handshake has finished is not among those that are closed when there
// are too many.
func TestFinishedHandshakeStays(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.HandshakesMax, o.Feature, o.Peers = 1, 9, map[uint64][]string{1: {nowhere(t)}}
	})
	peer, got := rawDial(t, b, rawHello(1, 2))
	if want := (answer{verdict: accepted, version: 1, cluster: testCluster, member: 2, incarnation: b.incarnation, feature: 9}); got != want {
		t.Errorf("the answer is %+v, want %+v", got, want)
	}
	for range 2 { // The second one closes the first.
		stalled, err := net.Dial("tcp", b.address)
		if err != nil {
			t.Fatal(err)
		}
		defer stalled.Close()
		if _, err := stalled.Write([]byte(magic)); err != nil {
			t.Fatal(err)
		}
	}
	h := rawHello(1, 2)
	h.kind = linkQuick
	rawDial(t, b, h)
	if _, err := peer.Write(encodeFrame([]byte("x"))); err != nil {
		t.Fatal(err)
	}
	await(t, b.frames, "frame on the link")
}

// TestRestartIsLoggedOnce: a peer that connects from a new process has restarted. That is logged once a minute.
func TestRestartIsLoggedOnce(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
	for i, c := range []struct {
		incarnation uint64
		lines       int
	}{{77, 0}, {77, 0}, {78, 1}, {79, 1}} {
		h := rawHello(1, 2)
		h.attempt, h.incarnation = uint64(i+1), c.incarnation
		rawDial(t, b, h)
		if n := strings.Count(b.log.String(), "peer has restarted"); n != c.lines {
			t.Errorf("after connection %d, there are %d lines, want %d", i, n, c.lines)
		}
	}
}

// TestReasonIsLoggedOnce: the line about a refused caller does not repeat a reason that has no details.
func TestReasonIsLoggedOnce(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Admit = func(Caller) error { return ErrRemoved } })
	conn, _ := rawDial(t, b, rawHello(9, 2))
	_ = conn.Close()
	b.waitLog(t, "rejected connection")
	if n := strings.Count(b.log.String(), ErrRemoved.Error()); n != 1 {
		t.Errorf("the log has the reason %d times:\n%s", n, b.log)
	}
}

// TestAddressesOfACaller: the addresses that a new member gives for itself are not those of the membership. Those of a
// known member stay what they are.
func TestAddressesOfACaller(t *testing.T) {
	var a *Transport
	a = New(Options{
		Identity: Identity{testCluster, 1}, Listener: listen(t, "127.0.0.1:0"), Handler: newRecorder(), Logger: discardLog(), Peers: map[uint64][]string{2: {"http://two:1"}},
		Admit: func(c Caller) error {
			a.AddPeer(c.ID, c.URLs)
			return nil
		},
		ResolveURLs: func(urls []string) []string { return []string{urls[0] + "2"} },
	})
	defer a.options.Listener.Close()
	for id, unlisted := range map[uint64]bool{2: false, 3: true} {
		if err := a.acceptor.admits(&hello{from: id, urls: []string{"http://own:1"}}); err != nil {
			t.Fatal(err)
		}
		if p := a.peer(id); p.unlisted != unlisted || p.addresses[0] != "http://own:12" {
			t.Errorf("member %d is at %v, which is not from the membership: %v", id, p.addresses, p.unlisted)
		}
	}
}
