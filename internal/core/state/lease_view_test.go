package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestLeaseReads(t *testing.T) {
	s := newStore(t)
	v := s.m.View()
	if got := v.GrantedLeases(); len(got) > 0 || v.Count().Leases != 0 || v.KeysOfLease(&command.Caller{}, 7) != nil {
		t.Errorf("an empty store has leases %v", got) // but a session
	}
	for _, id := range []int64{7, -3, 8} {
		s.ok(&command.LeaseGrant{ID: id, TTL: 10})
	}
	for _, key := range []string{"b", "/zk/e", "a"} {
		s.ok(&command.Put{Key: key, Lease: 7})
	}
	v = s.m.View()
	same(t, "leases", slices.Sorted(slices.Values(v.GrantedLeases())), []int64{-3, 7, 8})
	same(t, "count", v.Count().Leases, 3)
	for _, id := range []int64{7, 8, 1, 99} {
		same(t, fmt.Sprintf("keys of %d", id), slices.Sorted(slices.Values(v.KeysOfLease(&command.Caller{}, id))), v.LeaseKeys(id))
	}
}

// TestLongLeaseReads: a reader lets the machine run every 256 items, and goes on.
func TestLongLeaseReads(t *testing.T) {
	const n = 4 * stepKeys
	s := newStore(t)
	s.ok(&command.LeaseGrant{ID: -1, TTL: 10})
	for i := range n {
		s.ok(&command.LeaseGrant{ID: int64(i + 10), TTL: 10})
		s.ok(&command.Put{Key: fmt.Sprintf("k%04d", i), Lease: -1})
	}
	v := s.m.View()
	yields := 0
	v.Yield = func() {
		yields++
		s.ok(&command.LeaseGrant{ID: int64(1000_000 + yields), TTL: 10})
		s.ok(&command.Put{Key: fmt.Sprintf("l%04d", yields), Lease: -1})
	}
	if got := v.GrantedLeases(); len(got) < n+1 || yields < 4 {
		t.Errorf("%d leases with %d yields", len(got), yields)
	}
	yields = 0
	v.Yield = func() { yields++; s.ok(&command.LeaseRevoke{ID: -1}) }
	once := v.Yield
	v.Yield = func() {
		if yields == 0 {
			once()
		}
	}
	if got := v.KeysOfLease(&command.Caller{}, -1); len(got) < stepKeys || yields != 1 {
		t.Errorf("%d keys with %d yields", len(got), yields)
	}
	if _, ok := s.m.View().Lease(-1); ok {
		t.Error("the lease was not revoked")
	}
}

// TestLeaseHidesNodes: a caller that may not read a znode does not learn its name from the lease or session with which
// it ends.
func TestLeaseHidesNodes(t *testing.T) {
	s := newStore(t)
	hidden := withFlags("/hidden", command.FlagEphemeral)
	hidden.ACL = []command.ACL{{Perms: command.PermRead, Scheme: "etcd", ID: "ann"}}
	s.want(OK, hidden)
	s.want(OK, withFlags("/open", command.FlagEphemeral))
	for user, want := range map[string][]string{"": {"/zk/open"}, "ann": {"/zk/hidden", "/zk/open"}} {
		who := command.Caller{Protocol: command.Etcd, User: user}
		same(t, fmt.Sprintf("what %q learns", user), slices.Sorted(slices.Values(s.m.View().KeysOfLease(&who, 1))), want)
	}
}

// TestLeaseOfNoKeys: znodes that are no keys are not among the keys of a session.
func TestLeaseOfNoKeys(t *testing.T) {
	settings := zkSettings()
	settings.TreePrefix = ""
	s := newStoreWith(t, settings)
	s.want(OK, withFlags("/e", command.FlagEphemeral))
	same(t, "keys", len(s.m.View().KeysOfLease(&command.Caller{}, 1))+len(s.m.View().LeaseKeys(1)), 0)
}

// TestLeaseHidesKeysThatCome: a key that is put while a long list of keys is made is only in the list if the caller may
// read it.
func TestLeaseHidesKeysThatCome(t *testing.T) {
	s := newGuarded(t)
	tom, root := s.as("tom"), s.as(rootName)
	s.must(OK, tom, &command.LeaseGrant{ID: 7, TTL: 10})
	s.must(OK, tom, &command.Put{Key: "b", Lease: 7})
	s.m.SetBounds(Bounds{StepKeys: 1})
	v := s.m.View()
	v.Yield = func() {
		for i := range 100 { // a few of them at least are met
			s.must(OK, root, &command.Put{Key: fmt.Sprintf("secret%d", i), Lease: 7})
		}
		v.Yield = nil
	}
	if code := s.m.View().MayReadLeases(&tom, 7); code != OK {
		t.Fatal(code)
	}
	same(t, "keys told to tom", v.KeysOfLease(&tom, 7), []string{"b"})
	same(t, "keys told to root", len(s.m.View().KeysOfLease(&root, 7)), 101)
}
