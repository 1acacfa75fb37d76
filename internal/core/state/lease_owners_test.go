package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func TestListLeases(t *testing.T) {
	w := newWorld(t, zkSettings())
	w.open(2)
	for i := range 3 {
		e := newNode(fmt.Sprint("/e", i))
		e.Flags = command.FlagEphemeral
		w.do(2, e)
	}
	etcd := command.Caller{Protocol: command.Etcd}
	w.must(OK, etcd, &command.LeaseGrant{ID: 9, TTL: 60})
	w.must(OK, etcd, &command.Put{Key: "/zk/l", Lease: 9})
	w.must(OK, etcd, &command.Put{Key: "plain", Lease: 9})
	got := w.m.View().ListLeases()
	slices.SortFunc(got, func(a, b Lease) int { return int(a.ID - b.ID) })
	want := []Lease{
		{ID: 1, TTL: 10, TTLMS: 10_000, Generation: 1, Session: true}, {ID: 2, TTL: 10, TTLMS: 10_000, Generation: 1, Session: true, Ephemerals: 3},
		{ID: 9, TTL: 60, TTLMS: 60_000, Generation: 1, Ephemerals: 1, Keys: 1},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	v := w.m.View()
	if n := v.EphemeralCount(); n != 4 {
		t.Errorf("%d ephemerals, want 4", n)
	}
	for _, l := range want {
		if one, known := v.Lease(l.ID); one != l || !known {
			t.Errorf("%d alone: %v, %+v", l.ID, known, one)
		}
	}
	if one, known := v.Lease(10); known || one != (Lease{}) {
		t.Errorf("one that does not exist: %+v", one)
	}
	inOrder := func(all []Owned) []Owned {
		slices.SortFunc(all, func(a, b Owned) int { return strings.Compare(a.Name, b.Name) })
		return all
	}
	e, l := []Owned{{2, "/e0", true}, {2, "/e1", true}, {2, "/e2", true}}, []Owned{{9, "/l", true}, {9, "plain", false}}
	same(t, "what ends with a session", inOrder(v.OwnedBy(2)), e)
	same(t, "what ends with a lease", inOrder(v.OwnedBy(9)), l)
	same(t, "what ends with none", v.OwnedBy(10), nil)
	same(t, "what ends with any", inOrder(v.AllOwned()), append(e, l...))
}

// TestCallerInSession: an etcd client that acts in a session keeps what access lists allow it.
func TestCallerInSession(t *testing.T) {
	s := newStore(t)
	s.make("/a", "/b")
	s.addRoot()
	v, ids := s.m.View(), []command.Identity{{Scheme: "ip", ID: "::1"}}
	next := command.Caller{Protocol: command.ZooKeeper, Session: 1, Generation: 1, Sequence: 3}
	with := func(c command.Caller, remote string, ids ...command.Identity) command.Caller {
		c.Remote, c.Identities = remote, ids
		return c
	}
	super := command.Identity{Scheme: schemeSuper}
	for _, c := range []struct {
		name    string
		caller  command.Caller
		session int64
		want    command.Caller
	}{
		{"anybody", command.Caller{Protocol: command.Etcd, Identities: ids, Remote: "::1"}, 1, with(next, "::1", ids...)},
		{"a user", command.Caller{Protocol: command.Etcd, User: "ann", Identities: ids}, 1, with(next, "", ids[0], command.Identity{Scheme: schemeEtcd, ID: "ann"})},
		{"root", command.Caller{Protocol: command.Etcd, User: "root"}, 1, with(next, "", super)},
		{"okapi", command.Caller{}, 1, with(next, "", super)},
		{"without a session", command.Caller{Protocol: command.Etcd}, 0, command.Caller{Protocol: command.ZooKeeper}},
		{"in one that is over", command.Caller{Protocol: command.Etcd}, 9, command.Caller{Protocol: command.ZooKeeper, Session: 9}},
	} {
		same(t, c.name, v.CallerInSession(&c.caller, c.session), c.want)
	}
	same(t, "identities of the caller", len(ids), 1)
	s.must(OK, v.CallerInSession(&command.Caller{}, 1), newNode("/c"))
}

// TestLongSessionReads: a reader of all sessions, and of the ephemerals of one, lets the machine run after every 256.
func TestLongSessionReads(t *testing.T) {
	const n = 4 * stepKeys
	w := newWorld(t, zkSettings())
	for i := range n {
		w.open(int64(10 + i))
		e := newNode(fmt.Sprintf("/e%04d", i))
		e.Flags = command.FlagEphemeral
		w.do(1, e)
	}
	v, yields, opened := w.m.View(), 0, 0
	v.Yield = func() {
		yields++
		opened++
		w.open(int64(1_000_000 + opened))
	}
	if got := v.EphemeralCount(); got != n || yields < 4 {
		t.Errorf("%d ephemerals after %d yields", got, yields)
	}
	yields = 0
	if got := len(v.ListLeases()); got < n+1 || got > n+1+opened || yields < 4 {
		t.Errorf("%d leases after %d yields", got, yields)
	}
	v, yields = w.m.View(), 0
	v.Yield = func() {
		w.do(1, &command.Delete{Path: fmt.Sprintf("/e%04d", yields), Version: command.AnyVersion})
		yields++
	}
	if got := len(v.Ephemerals(1)); got != n || yields < 3 {
		t.Errorf("%d ephemerals of the view after %d yields, want %d", got, yields, n)
	}
}

// TestEphemeralsAfterManyChanges: a reader with an old view lets the machine run after every 256 changes since then. It
// ends although the machine goes on making changes.
func TestEphemeralsAfterManyChanges(t *testing.T) {
	w := newWorld(t, zkSettings())
	w.make("/data")
	w.want(OK, withFlags("/e", command.FlagEphemeral))
	v, yields := w.m.View(), 0
	write := func() {
		for range stepKeys {
			w.do(1, &command.SetData{Path: "/data", Version: command.AnyVersion})
		}
	}
	w.want(OK, &command.Delete{Path: "/e", Version: command.AnyVersion})
	for range 4 {
		write()
	}
	v.Yield = func() {
		if yields++; yields > 10 {
			t.Fatal("the read follows the changes that are made meanwhile")
		}
		write()
	}
	if got := v.Ephemerals(1); !slices.Equal(got, []string{"/e"}) || yields < 4 {
		t.Errorf("%q after %d yields, want /e after 4", got, yields)
	}
}

// While all sessions are listed, a client reconnects to one. It must be in the list, once. Whether a wrong program
// misses it depends on its place in the map, so this test finds that in most runs, not in all.
func TestSessionsComeBack(t *testing.T) {
	effort.Slow(t)
	const n = 20_000
	m := New(1)
	all := func(step int64, of func(id int64) command.Command) {
		var ps []command.Proposal
		for id := int64(1); id <= n; id += step {
			ps = append(ps, command.Proposal{Command: of(id)})
		}
		m.Apply(next(m, ps...), &Output{}, nil)
	}
	m.Apply(next(m, command.Proposal{Command: &command.Bootstrap{}}), &Output{}, nil)
	all(1, func(id int64) command.Command { return &command.OpenSession{ID: id} })
	// makes room between the others
	all(2, func(id int64) command.Command { return &command.Expire{ID: id, Generation: 1, Term: m.term} })
	v, rests := m.View(), 0
	v.Yield = func() {
		if rests++; rests%4 == 1 {
			all(1, func(id int64) command.Command { return &command.AttachSession{ID: id} })
		}
	}
	seen := map[int64]int{}
	for _, l := range v.ListLeases() {
		seen[l.ID]++
	}
	for id := int64(2); id <= n; id += 2 {
		if seen[id] != 1 {
			t.Errorf("session %d is listed %d times", id, seen[id])
		}
	}
	if m.leases.sessions != n/2 {
		t.Errorf("%d sessions, want %d", m.leases.sessions, n/2)
	}
}
