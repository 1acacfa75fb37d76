package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// leaseKind tells the two uses of one table apart.
type leaseKind uint8

const (
	leaseGranted leaseKind = iota // an etcd lease
	leaseSession                  // a ZooKeeper session
)

// lease is a session or an etcd lease. It lives as long as its client touches it, and what it owns ends with it.
// Sessions and leases share one space of ids, because etcd clients see the owner of an ephemeral znode as its lease.
type lease struct {
	id   int64
	kind leaseKind
	ttl  int64 // s; of a lease

	// generation is, for a session, the number of its connections so far. For a lease it differs from that of earlier
	// leases with the same id.
	generation uint64

	// The rest is for sessions.
	password  [command.PasswordSize]byte
	timeoutMS int32
	sequence  uint64 // number of the last command in this generation

	keys  map[string]struct{} // plain keys attached to a lease
	nodes map[string]struct{} // ephemeral znodes owned, by path

	cleared []clearance // users that may write all of them; see auth_roles.go
}

// ttlMS returns the time without a touch after which the lease may expire.
func (l *lease) ttlMS() int64 {
	if l.kind == leaseSession {
		return int64(l.timeoutMS)
	}
	return l.ttl * 1000
}

// leaseTable has all sessions and leases. What is attached to a lease follows from the two spaces. It is also kept
// here, so that the end of a lease need not search for it.
type leaseTable struct {
	byID     map[int64]*lease
	sessions int // how many of byID are sessions
}

// get returns the lease or session with the id; nil if there is none.
func (t *leaseTable) get(id int64) *lease { return t.byID[id] }

// session returns the session with the id; nil if there is none or it is an etcd lease.
func (t *leaseTable) session(id int64) *lease {
	if l := t.byID[id]; l != nil && l.kind == leaseSession {
		return l
	}
	return nil
}

// grant returns the etcd lease with the id; nil if there is none or it is a session.
func (t *leaseTable) grant(id int64) *lease {
	if l := t.byID[id]; l != nil && l.kind == leaseGranted {
		return l
	}
	return nil
}

// put adds l to the table, or replaces what has its id, and reports nothing. A walk over the table that lets others run
// meanwhile finds l once.
func (t *leaseTable) put(l *lease) {
	if t.byID == nil {
		t.byID = make(map[int64]*lease)
	}
	if l.kind == leaseSession && t.byID[l.id] == nil {
		t.sessions++
	}
	t.byID[l.id] = l
}

// drop takes l out of the table and reports nothing.
func (t *leaseTable) drop(l *lease) {
	delete(t.byID, l.id)
	if l.kind == leaseSession {
		t.sessions--
	}
}

// copied returns a copy of each session and lease, without what is attached to it, in no order.
func (t *leaseTable) copied() []lease {
	all := make([]lease, 0, len(t.byID))
	for _, l := range t.byID { // in any order: the caller sorts
		own := *l
		own.keys, own.nodes = nil, nil
		all = append(all, own)
	}
	return all
}

// sorted returns all sessions and leases by id.
func (t *leaseTable) sorted() []*lease {
	ids := slices.Sorted(maps.Keys(t.byID))
	ls := make([]*lease, len(ids))
	for i, id := range ids {
		ls[i] = t.byID[id]
	}
	return ls
}

// addLease adds a session or lease at the end of the command.
func (m *Machine) addLease(l *lease) {
	m.cmd.newLease = l
	m.leaseChanged(l, false)
}

// settleLease changes the table as a command that succeeded did to a session or lease.
func (m *Machine) settleLease() {
	if l := m.cmd.endedLease; l != nil {
		m.digest -= digestLease(l)
		if m.cmd.newLease == nil {
			m.leases.drop(l)
		}
	}
	if l := m.cmd.newLease; l != nil {
		m.leases.put(l)
		m.digest += digestLease(l)
	}
}

// leaseChanged reports a change to the leader's countdown; see package lessor. What a followed server counts down is
// left out.
func (m *Machine) leaseChanged(l *lease, gone bool) {
	if !m.expires(l.kind == leaseSession) {
		return
	}
	m.out.Leases = append(m.out.Leases, LeaseChange{ID: l.id, TTLMS: l.ttlMS(), Generation: l.generation, Gone: gone})
}

// leaseLink is one key or znode that the present command has attached to a lease, or detached from it. Links are
// applied when the command has succeeded. So readers that run during a long command see the lease as it was, and a
// refused command has nothing to undo.
type leaseLink struct {
	lease    int64
	name     string // the plain key, or the path of an owned znode
	node     bool
	attached bool
}

// attachKey notes that a plain key is now attached to a lease; detachKey that it no longer is.
func (m *Machine) attachKey(id int64, key string) {
	m.cmd.links = append(m.cmd.links, leaseLink{lease: id, name: key, attached: true})
}

func (m *Machine) detachKey(id int64, key string) {
	m.unlink(leaseLink{lease: id, name: key})
}

// attachNode notes that an ephemeral znode is now owned by a session or lease; detachNode that it
// no longer is.
func (m *Machine) attachNode(id int64, path string) {
	m.cmd.links = append(m.cmd.links, leaseLink{lease: id, name: path, node: true, attached: true})
}

func (m *Machine) detachNode(id int64, path string) {
	m.unlink(leaseLink{lease: id, name: path, node: true})
}

// unlink notes that a name is no longer attached to a lease. A lease that ends takes all its links with it.
func (m *Machine) unlink(k leaseLink) {
	if l := m.cmd.endedLease; l != nil && l.id == k.lease {
		return
	}
	m.cmd.links = append(m.cmd.links, k)
}

// settleLinks applies the links of a command that succeeded. The lease of a detached key may not exist any more: it
// ended with this very command.
func (m *Machine) settleLinks() {
	for i := range m.cmd.links {
		k := &m.cmd.links[i]
		l := m.leases.get(k.lease)
		if l == nil {
			continue
		}
		if k.attached && l.cleared != nil {
			l.cleared = m.stillCleared(l.cleared, k)
		}
		switch {
		case k.node && k.attached:
			l.nodes = attach(l.nodes, k.name)
		case k.node:
			l.nodes = detach(l.nodes, k.name)
		case k.attached:
			had := len(l.keys)
			if l.keys = attach(l.keys, k.name); had < m.bounds.LargeKeys && len(l.keys) == m.bounds.LargeKeys {
				m.out.LargeLeases = append(m.out.LargeLeases, l.id)
			}
		default:
			l.keys = detach(l.keys, k.name)
		}
	}
}

// attach adds a name to a set, which may be nil. It clones the name: that of a version would keep the version and its
// data for as long as the lease lives.
func attach(set map[string]struct{}, name string) map[string]struct{} {
	if set == nil {
		set = make(map[string]struct{})
	}
	set[strings.Clone(name)] = struct{}{}
	return set
}

// detach takes a name out of a set. An empty map would keep the memory of all names that it ever had.
func detach(set map[string]struct{}, name string) map[string]struct{} {
	delete(set, name)
	if len(set) == 0 {
		return nil
	}
	return set
}

// leaseGrant creates an etcd lease.
func (m *Machine) leaseGrant(c *command.LeaseGrant) (Code, any) {
	if old := m.leases.grant(c.ID); old != nil && m.followedEtcd.IsCopy() && old.ttl != c.TTL {
		// A client of the followed etcd has ended the lease, and has granted another one with its id.
		l := *old
		l.ttl, m.cmd.endedLease = c.TTL, old
		m.addLease(&l)
		return OK, &LeaseResult{ID: c.ID, TTL: c.TTL}
	}
	if c.ID == 0 || m.leases.get(c.ID) != nil { // 0 stands for no lease everywhere
		return LeaseExists, nil
	}
	l := &lease{id: c.ID, ttl: c.TTL, kind: leaseGranted, generation: 1}
	switch {
	case m.isCopy():
		m.following.granted++
		l.generation = copyGeneration | m.following.granted // zxids do not grow by leases now
	case m.level >= command.LevelCommandBounds:
		l.generation = uint64(m.zxid) // the end of an earlier lease with this id used up a zxid, so this is higher
	}
	m.addLease(l)
	return OK, &LeaseResult{ID: c.ID, TTL: c.TTL}
}
