package state

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Leases have no history, so these functions return the present ones. GrantedLeases and KeysOfLease let the machine run
// between steps. So what begins or ends meanwhile may be missing there or not.

// GrantedLeases returns the ids of all etcd leases, in no order.
func (v View) GrantedLeases() []int64 {
	ids := make([]int64, 0, v.Count().Leases)
	p := v.stepper()
	for id, l := range v.m.leases.byID { // in any order: the caller sorts
		if l.kind == leaseGranted {
			ids = append(ids, id)
		}
		p.step(0)
	}
	return ids
}

// KeysOfLease is View.LeaseKeys for a lease that may have very many keys. Call it after MayReadLeases has passed the
// caller. The keys are in no order. Znodes that the caller may not read are left out, and so are such keys that were
// attached since that check.
func (v View) KeysOfLease(c *command.Caller, id int64) []string {
	l := v.m.leases.get(id)
	r, code := v.rightsAt(c)
	if l == nil || code != OK {
		return nil
	}
	mayRead := func(key string) bool { return r.root || r.keys(accessRead, key, "") == OK }
	keys := make([]string, 0, len(l.keys)+len(l.nodes))
	p := v.stepper()
	for key := range l.keys { // in any order: the caller sorts
		if mayRead(key) {
			keys = append(keys, key)
		}
		p.step(0)
	}
	for path := range l.nodes { // in any order: the caller sorts
		key := v.m.mount.prefix + path
		if z := v.m.node(path); z != nil && v.m.hasKey(path) && v.m.nodeAllows(c, z.acl, command.PermRead) == OK && mayRead(key) {
			keys = append(keys, key)
		}
		p.step(0)
	}
	return keys
}

// Lease describes a lease, or a session as a lease.
type Lease struct {
	ID int64
	// TTL is the granted time to live in seconds; for a session its timeout, rounded up.
	TTL int64
	// TTLMS is the time without a touch after which it may expire, in milliseconds.
	TTLMS      int64
	Generation uint64
	// Session says that it is a ZooKeeper session, to which etcd clients may not attach keys.
	Session bool
	// Ephemerals is how many znodes end with it, and Keys how many plain keys.
	Ephemerals, Keys int
}

// info returns the description of l.
func (l *lease) info() Lease {
	return Lease{
		ID: l.id, TTL: (l.ttlMS() + 999) / 1000, TTLMS: l.ttlMS(), Generation: l.generation, Session: l.kind == leaseSession,
		Ephemerals: len(l.nodes), Keys: len(l.keys),
	}
}

// Lease returns a lease or session; false if there is none with the id.
func (v View) Lease(id int64) (Lease, bool) {
	l := v.m.leases.get(id)
	if l == nil {
		return Lease{}, false
	}
	return l.info(), true
}

// Leases returns all leases and sessions, by id.
func (v View) Leases() []Lease {
	all := v.m.leases.sorted()
	infos := make([]Lease, len(all))
	for i, l := range all {
		infos[i] = l.info()
	}
	return infos
}

// LeaseKeys returns the keys that end with a lease or session, in byte order. They include znodes if the tree has keys.
func (v View) LeaseKeys(id int64) []string {
	l := v.m.leases.get(id)
	if l == nil {
		return nil
	}
	keys := slices.Sorted(maps.Keys(l.keys))
	for path := range l.nodes { // in any order: sorted below
		if v.m.hasKey(path) {
			keys = append(keys, v.m.mount.prefix+path)
		}
	}
	slices.Sort(keys)
	return keys
}
