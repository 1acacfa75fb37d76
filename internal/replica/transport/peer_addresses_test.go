package transport

import (
	"net"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

func (n *node) moved(id uint64) []string {
	s, _ := n.statusOf(id)
	return s.Moved
}

// A member that was started at another address is found at the URLs that it announces.
func TestMovedMemberIsFound(t *testing.T) {
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	former, now := nowhere(t), "http://"+lb.Addr().String()
	a := start(t, 1, la, func(o *Options) { o.Peers = map[uint64][]string{2: {former}} })
	start(t, 2, lb, func(o *Options) {
		o.Peers, o.AdvertiseURLs = map[uint64][]string{1: {a.address}}, []string{now}
	})
	await(t, a.Moves(), "a move")
	if got := a.moved(2); !slices.Equal(got, []string{now}) || !a.LeftOldAddress(t.Context(), 2) {
		t.Errorf("it has moved to %v, and the former address is of no more use: %v", got, a.LeftOldAddress(t.Context(), 2))
	}
	since, _ := a.statusOf(2)
	a.SetPeers(map[uint64][]string{2: {now}})
	if s, _ := a.statusOf(2); s.Moved != nil || !s.Linked || s.Since != since.Since {
		t.Errorf("when the membership has the new address: %+v", s)
	}
}

// A cluster has changed to TLS. The port of a member still answers, but its former URL has left the list for good.
func TestMemberThatHasChangedToTLS(t *testing.T) {
	ca := newAuthority(t)
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	now := "https://" + lb.Addr().String()
	a := start(t, 1, la, func(o *Options) {
		o.TLS, o.Peers = always(ca.config(t, "127.0.0.1")), map[uint64][]string{2: {"http://" + lb.Addr().String()}}
	})
	start(t, 2, lb, func(o *Options) {
		o.TLS, o.AdvertiseURLs = always(ca.config(t, "127.0.0.1")), []string{now}
		o.Peers = map[uint64][]string{1: {"https://" + a.address}}
	})
	a.waitLinked(t, 2)
	if got := a.moved(2); !slices.Equal(got, []string{now}) || !a.LeftOldAddress(t.Context(), 2) {
		t.Errorf("it has moved to %v, and is taken to be at its former URL", got)
	}
}

// Members that all have new addresses find each other by their configurations.
func TestMovedClusterIsFound(t *testing.T) {
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	former := map[uint64][]string{1: {nowhere(t)}, 2: {nowhere(t)}}
	a := start(t, 1, la, func(o *Options) { o.Peers = former })
	b := start(t, 2, lb, func(o *Options) { o.Peers = former })
	now := "http://" + b.address
	a.SetConfiguredAddresses(2, []string{now})
	a.waitLinked(t, 2)
	if got := a.moved(2); !slices.Equal(got, []string{now}) {
		t.Errorf("it has moved to %v", got)
	}
}

// Members that were started at each other's addresses are found by their answers.
func TestMembersThatChangedPlaces(t *testing.T) {
	lb, lc := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Peers = map[uint64][]string{2: {"http://" + lc.Addr().String()}, 3: {"http://" + lb.Addr().String()}}
	})
	for id, l := range map[uint64]net.Listener{2: lb, 3: lc} {
		start(t, id, l, func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
	}
	a.waitLinked(t, 2)
	a.waitLinked(t, 3)
}

// A member that also answers at its former address has not moved.
func TestMemberWithTwoAddresses(t *testing.T) {
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	former := "http://" + porttest.FreeAddress(t)
	a := start(t, 1, la, func(o *Options) { o.Peers = map[uint64][]string{2: {former}} })
	b := start(t, 2, lb, func(o *Options) { o.Peers = map[uint64][]string{1: {a.address}} })
	a.SetConfiguredAddresses(2, []string{"http://" + b.address})
	a.waitLinked(t, 2)
	other := start(t, 3, listen(t, former[len("http://"):]), nil)
	if !a.LeftOldAddress(t.Context(), 2) {
		t.Error("another member at the former address is taken for it")
	}
	other.end()
	start(t, 2, listen(t, other.address), nil)
	if a.LeftOldAddress(t.Context(), 2) || a.moved(2) != nil {
		t.Errorf("it is said to have moved to %v", a.moved(2))
	}
}

// An address that the operator has told the cluster in advance counts more than what the member announces.
func TestAddressThatWasToldInAdvance(t *testing.T) {
	p := newPeer(2, []string{"http://old:1"})
	p.noteAnnounced(7, []string{"http://OLD:1"})
	p.update([]string{"http://new:1"})
	if got := p.candidatesLocked(); !slices.Equal(got, []string{"http://new:1"}) {
		t.Errorf("it is dialed at %v", got)
	}
	p.noteAnnounced(8, []string{"http://newer:1"}) // The member was started again.
	p.update([]string{"http://old:1"})             // This member learns of earlier changes.
	p.update([]string{"http://new:1"})
	if got := p.candidatesLocked(); !slices.Equal(got, []string{"http://new:1", "http://newer:1"}) {
		t.Errorf("after its start it is dialed at %v", got)
	}
}

// An operator tells the cluster the new address of a member before the member is started there. While it still runs at
// the old one, it does not count as moved.
func TestMemberThatIsGoingToMove(t *testing.T) {
	a := start(t, 1, listen(t, "127.0.0.1:0"), nil)
	lb := listen(t, "127.0.0.1:0")
	now := "http://" + lb.Addr().String()
	a.SetPeers(map[uint64][]string{2: {now}})
	b := start(t, 2, lb, func(o *Options) {
		o.Peers, o.AdvertiseURLs, o.Feature = map[uint64][]string{1: {a.address}}, []string{now}, 6
	})
	a.waitLinked(t, 2)
	b.waitLinked(t, 1)
	a.SetConfiguredAddresses(2, []string{now}) // as in the flags of the first member
	a.SetPeers(map[uint64][]string{2: {nowhere(t)}})
	a.waitLinked(t, 2)
	if got := a.moved(2); got != nil {
		t.Errorf("it is said to have moved to %v", got)
	}
	if got := a.FeatureOf(t.Context(), 2); got != 6 {
		t.Errorf("asked while it runs where it was, it understands %d, want 6", got)
	}
}

// A member that has just joined learns former addresses from the membership. They do not count as newer than the
// addresses that the other members have announced to it.
func TestMembershipThatIsBehind(t *testing.T) {
	for name, c := range map[string]struct {
		unlisted bool
		want     []string
	}{
		"its own word":  {true, []string{"http://old:1", "http://now:1"}},
		"the cluster's": {false, []string{"http://old:1"}},
	} {
		p := newPeer(2, []string{"http://now:1"})
		p.unlisted = c.unlisted
		p.noteAnnounced(7, []string{"http://now:1"})
		p.update([]string{"http://old:1"})
		if got := p.candidatesLocked(); !slices.Equal(got, c.want) {
			t.Errorf("known by %s, it is dialed at %v", name, got)
		}
	}
}

// A member that replays its log knows the others only by their names at first, and finds them by its file. The
// membership that it applies next may have older addresses. The member that has moved must still count as moved.
func TestMovedSinceTheMembership(t *testing.T) {
	a := New(Options{Identity: Identity{1, 1}, Listener: listen(t, "127.0.0.1:0"), Handler: newRecorder(), Logger: discardLog()})
	for _, c := range []struct{ marked, known bool }{{true, false}, {false, true}, {true, true}} {
		known := c.known
		a.SetPeers(map[uint64][]string{2: {"http://now:1"}})
		if c.marked {
			a.MarkUnlisted(2)
		}
		if c.marked && c.known { // The membership has the same address.
			a.SetPeers(map[uint64][]string{2: {"http://now:1"}})
		}
		p := a.peer(2)
		p.noteAnnounced(7, []string{"http://now:1"})
		a.SetPeers(map[uint64][]string{2: {"http://old:1"}})
		p.up(&link{bulk: &outbound{address: "http://now:1"}, end: func(error) {}})
		if moved := p.status().Moved; (moved == nil) != known {
			t.Errorf("addresses of the membership: %v; it has moved to %v", known, moved)
		}
		a.RemovePeer(2)
	}
}

func TestUsableOtherAddresses(t *testing.T) {
	all := []string{
		"http://10.0.0.2:1", "http://n2:1", "http://0.0.0.0:1", "http://[::]:1", "nonsense",
		"http://127.0.0.1:1", "http://127.0.1.1:1", "http://localhost:1", "http://LOCALHOST.localdomain:1", "http://[::1]:1", "http://n2.localhost:1",
	}
	for _, c := range []struct {
		known []string
		want  int
	}{
		{[]string{"http://10.0.0.1:1"}, 2}, {[]string{"http://127.0.0.1:2", "http://n1:1"}, 2}, {[]string{"http://localhost:2"}, 8},
		{[]string{"http://server.1:2888"}, 8}, {[]string{"http://1.example.org:2888"}, 2},
	} {
		if got := UsableURLs(all, c.known); len(got) != c.want || !slices.Equal(got[:2], all[:2]) {
			t.Errorf("for a member at %v: %v", c.known, got)
		}
	}
}

// The certificate of a member that has moved must be valid for a host that the cluster or the operator has for it. An
// announced host is not enough.
func TestCertificateOfAMovedMember(t *testing.T) {
	ca := newAuthority(t)
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	now := "https://" + lb.Addr().String()
	a := start(t, 1, la, func(o *Options) {
		o.TLS, o.Peers = always(ca.config(t, "127.0.0.1")), map[uint64][]string{2: {"https://localhost:1"}}
	})
	b := start(t, 2, lb, func(o *Options) {
		o.TLS, o.AdvertiseURLs = always(ca.config(t, "127.0.0.1")), []string{now}
		o.Peers = map[uint64][]string{1: {"https://" + a.address}}
	})
	a.waitLog(t, errCertificateHost.Error())
	if s, _ := b.statusOf(1); s.Linked {
		t.Error("its own word is enough")
	}
	a.SetConfiguredAddresses(2, []string{now})
	a.waitLinked(t, 2)
	b.waitLinked(t, 1)
}
