package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// EphemeralCount returns how many znodes end with a session or lease at present. It calls Yield as ListLeases does.
func (v View) EphemeralCount() (n int) {
	p := v.stepper()
	for _, l := range v.m.leases.byID { // in any order: they are added up
		n += len(l.nodes)
		p.step(0)
	}
	return n
}

// ListLeases returns all leases and sessions, in no order. Unlike View.Leases, it calls Yield between steps. Leases
// that begin or end meanwhile may be missing, or be in the list twice.
func (v View) ListLeases() []Lease {
	all, p := make([]Lease, 0, len(v.m.leases.byID)), v.stepper()
	for _, l := range v.m.leases.byID { // in any order: nothing is decided here
		all = append(all, l.info())
		p.step(0)
	}
	return all
}

// CallerInSession returns a caller of etcd's API as the caller of the next command in a ZooKeeper session; 0 is for no
// session. Access lists give the result the same rights as c.
func (v View) CallerInSession(c *command.Caller, session int64) command.Caller {
	caller := command.Caller{Protocol: command.ZooKeeper, Session: session, Identities: slices.Clone(c.Identities), Remote: c.Remote}
	if l := v.m.leases.session(session); l != nil {
		caller.Generation, caller.Sequence = l.generation, l.sequence+1
	}
	switch {
	case c.Protocol == command.Internal || v.m.privileged(c):
		caller.Identities = append(caller.Identities, command.Identity{Scheme: schemeSuper})
	case c.User != "":
		caller.Identities = append(caller.Identities, command.Identity{Scheme: schemeEtcd, ID: c.User})
	}
	return caller
}

// Owned is a znode or a plain key that ends with a session or lease.
type Owned struct {
	// Owner is the id of the session or lease.
	Owner int64
	// Name is the path of a znode, or else the key.
	Name string
	Node bool
}

// OwnedBy returns what ends with a session or lease at present, in no order. It calls Yield between steps.
func (v View) OwnedBy(id int64) []Owned {
	p := v.stepper()
	return appendOwned(nil, v.m.leases.get(id), &p)
}

// AllOwned returns what ends with any session or lease at present, in no order. It calls Yield as ListLeases does.
func (v View) AllOwned() (all []Owned) {
	p := v.stepper()
	for _, l := range v.m.leases.byID { // in any order: the caller sorts
		all = appendOwned(all, l, &p)
	}
	return all
}

func appendOwned(all []Owned, l *lease, p *stepper) []Owned {
	if l == nil {
		return all
	}
	for path := range l.nodes { // in any order: the caller sorts
		all = append(all, Owned{Owner: l.id, Name: path, Node: true})
		p.step(0)
	}
	for key := range l.keys { // in any order: the caller sorts
		all = append(all, Owned{Owner: l.id, Name: key})
		p.step(0)
	}
	return all
}
