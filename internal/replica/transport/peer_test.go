package transport

import (
	"net"
	"slices"
	"testing"
	"time"
)

// TestNextAddress: the addresses of a member are tried in turn. After a link, the one that has worked comes first.
func TestNextAddress(t *testing.T) {
	p := newPeer(1, []string{"a:1", "b:1", "c:1"})
	for i, c := range []struct {
		before func()
		want   []string
	}{
		{func() {}, []string{"a:1", "b:1", "c:1", "a:1"}}, {func() { p.dialed("b:1") }, []string{"b:1", "c:1"}}, {func() { p.dialed("x:1") }, []string{"a:1"}},
		{func() { p.update([]string{"b:1", "a:1"}) }, []string{"b:1", "a:1", "b:1"}}, {func() { p.update(nil) }, []string{""}},
	} {
		c.before()
		for _, want := range c.want {
			if got := p.nextAddress(); got != want {
				t.Errorf("step %d: %q is dialed, want %q", i, got, want)
			}
		}
	}
}

// TestLeadsBack: an address that is not from the membership must not lead to this machine, unless the member is there.
func TestLeadsBack(t *testing.T) {
	for _, c := range []struct {
		known, dialed string
		to            net.Addr
		want          bool
	}{
		{"http://10.0.0.1:1", "http://n2:1", &net.TCPAddr{IP: net.IPv4(127, 0, 1, 1), Port: 1}, true},
		{"http://10.0.0.1:1", "http://n2:1", &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1}, false},
		{"http://n2:1", "http://n2:1", &net.TCPAddr{IP: net.IPv4(127, 0, 1, 1), Port: 1}, false},
		{"http://localhost:1", "http://n2:1", &net.TCPAddr{IP: net.IPv4(127, 0, 1, 1), Port: 1}, false},
		{"http://10.0.0.1:1", "http://n2:1", &net.UnixAddr{Name: "@"}, false},
	} {
		p := newPeer(1, []string{c.known})
		p.otherAddresses.configured = []string{"http://n2:1"}
		if got := p.leadsBack(c.dialed, c.to); got != c.want {
			t.Errorf("%s at %v, of a member at %s, leads back: %v, want %v", c.dialed, c.to, c.known, got, c.want)
		}
	}
}

// TestAddressThatAnswered: only a member of this cluster that expects to be called by another id is noted, and then
// dialed there at once.
func TestAddressThatAnswered(t *testing.T) {
	a := New(Options{Identity: Identity{testCluster, 1}, Listener: listen(t, "127.0.0.1:0"), Handler: newRecorder(), Logger: discardLog(), Peers: map[uint64][]string{2: {"http://10.0.0.1:1"}}})
	defer a.options.Listener.Close()
	p := a.peer(2)
	for _, c := range []struct {
		refused RefusedError
		want    int
	}{
		{RefusedError{refusedTarget, testCluster + 1, 2}, 0}, {RefusedError{refusedMember, testCluster, 2}, 0}, {RefusedError{refusedTarget, testCluster, 3}, 0},
		{RefusedError{refusedTarget, testCluster, 2}, 1}, {RefusedError{refusedTarget, testCluster, 2}, 0},
	} {
		if a.noteAddress("http://10.0.0.2:1", &c.refused); len(p.redial) != c.want {
			t.Errorf("after %v, it is dialed at once: %d, want %d", &c.refused, len(p.redial), c.want)
		}
		drain(p.redial)
	}
	if got := a.candidates(2); !slices.Equal(got, []string{"http://10.0.0.1:1", "http://10.0.0.2:1"}) || a.candidates(3) != nil {
		t.Errorf("it is dialed at %v", got)
	}
}

// TestStatusIsSorted: the peers come in the order of their ids, with the state of their links.
func TestStatusIsSorted(t *testing.T) {
	peers := map[uint64][]string{}
	for id := uint64(2); id < 20; id++ {
		peers[id] = nil
	}
	a := New(Options{Identity: Identity{testCluster, 1}, Listener: listen(t, "127.0.0.1:0"), Handler: newRecorder(), Logger: discardLog(), Peers: peers})
	defer a.options.Listener.Close()
	for i, s := range a.Status() {
		if s.ID != uint64(i+2) || s.Linked || s.Receiving {
			t.Errorf("place %d has %+v", i, s)
		}
	}
}

// TestBackoff: each pause is twice as long as the last, up to the longest. A random part of up to a half is left out. A
// hint that dialing may succeed shortens a pause to the first one, and the next pauses grow from there.
func TestBackoff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := backoff{max: time.Second}
		check := func(name string, want time.Duration, hurry chan struct{}) {
			t.Helper()
			began := time.Now()
			if b.wait(t.Context(), hurry); time.Since(began) < want/2 || time.Since(began) > want {
				t.Errorf("%s takes %v, want %v to %v", name, time.Since(began), want/2, want)
			}
		}
		for _, want := range []time.Duration{50, 100, 200, 400, 800, 1000, 1000} {
			check("a pause", want*time.Millisecond, nil)
		}
		hurry := make(chan struct{}, 1)
		hurry <- struct{}{}
		check("a pause with a hint", backoffMin, hurry)
		check("the pause after it", 2*backoffMin, hurry)
		b = backoff{max: time.Minute}
		b.longest()
		check("the longest pause", time.Minute, nil)
		done, cancel := contextDone(t)
		defer cancel()
		began := time.Now()
		if b.wait(done, nil); time.Since(began) != 0 {
			t.Errorf("a pause at the end takes %v", time.Since(began))
		}
	})
}
