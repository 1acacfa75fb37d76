package model

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// lease is an etcd lease or a ZooKeeper session. Both share one table of ids.
type lease struct {
	session bool
	// ttlMS is the TTL of a lease or the timeout of a session, in milliseconds.
	ttlMS      int64
	password   [command.PasswordSize]byte
	generation uint64
	sequence   uint64
}

// session returns the session with this id, or nil if there is none.
func (m *Model) session(id int64) *lease {
	if l := m.leases[id]; l != nil && l.session {
		return l
	}
	return nil
}

// lease returns the etcd lease with this id, or nil if there is none.
func (m *Model) lease(id int64) *lease {
	if l := m.leases[id]; l != nil && !l.session {
		return l
	}
	return nil
}

// change reports a change of a lease or session. fn makes the change at the end of the command. l is nil if the lease
// ends.
func (m *Model) change(id int64, l *lease, fn func()) {
	c := state.LeaseChange{ID: id, Gone: true}
	if l != nil {
		c = state.LeaseChange{ID: id, TTLMS: l.ttlMS, Generation: l.generation}
	}
	if old := m.leases[id]; l != nil && m.isCountedDown(l.session) || l == nil && m.isCountedDown(old.session) {
		m.current.changes = append(m.current.changes, c)
	}
	m.current.atEnd = append(m.current.atEnd, fn)
}

func (m *Model) open(c *command.OpenSession) (any, state.Code) {
	if m.leases[c.ID] != nil {
		return nil, state.SessionExists
	}
	l := &lease{session: true, ttlMS: int64(c.Timeout), password: c.Password, generation: 1}
	m.change(c.ID, l, func() { m.leases[c.ID] = l })
	return &state.SessionResult{ID: c.ID, Password: c.Password, TimeoutMS: c.Timeout, Generation: 1}, state.OK
}

// openWith opens a session together with its first command, if the command has an Opening.
func (m *Model) openWith(c *command.Caller) {
	if o := c.Opening; o != nil && m.membership.level >= command.LevelClickHouse && m.leases[c.Session] == nil && c.Sequence == 1 {
		m.leases[c.Session] = &lease{session: true, ttlMS: int64(o.Timeout), password: o.Password, generation: c.Generation}
		m.openedSession = []state.LeaseChange{{ID: c.Session, TTLMS: int64(o.Timeout), Generation: c.Generation}}
	}
}

func (m *Model) attach(c *command.AttachSession) (any, state.Code) {
	s := m.session(c.ID)
	if s == nil || s.password != c.Password {
		return nil, state.SessionExpired
	}
	l := &lease{session: true, ttlMS: int64(c.Timeout), password: c.Password, generation: s.generation + 1}
	m.change(c.ID, l, func() { m.leases[c.ID] = l })
	return &state.SessionResult{ID: c.ID, Password: c.Password, TimeoutMS: c.Timeout, Generation: l.generation}, state.OK
}

func (m *Model) closeSession(id int64) state.Code {
	if m.session(id) == nil {
		return state.SessionExpired
	}
	m.end(id)
	return state.OK
}

func (m *Model) grant(c *command.LeaseGrant) (any, state.Code) {
	if old := m.leases[c.ID]; old != nil && !old.session && m.followsEtcd() && old.ttlMS != c.TTL*1000 {
		l := *old
		l.ttlMS = c.TTL * 1000
		m.change(c.ID, &l, func() { m.leases[c.ID] = &l })
		return &state.LeaseResult{ID: c.ID, TTL: c.TTL}, state.OK
	}
	if c.ID == 0 || m.leases[c.ID] != nil { // 0 means no lease, so it cannot be the id of one
		return nil, state.LeaseExists
	}
	l := &lease{ttlMS: c.TTL * 1000, generation: 1}
	if m.membership.level >= command.LevelCommandBounds { // so that an expiry for an earlier lease with the same id has another generation
		l.generation = uint64(m.zxid)
	}
	if m.follows() { // zxids do not grow by leases then
		m.granted++
		l.generation = 1<<63 | m.granted
	}
	m.change(c.ID, l, func() { m.leases[c.ID] = l })
	return &state.LeaseResult{ID: c.ID, TTL: c.TTL}, state.OK
}

func (m *Model) revoke(who *command.Caller, c *command.LeaseRevoke) state.Code {
	if m.lease(c.ID) == nil {
		return state.LeaseNotFound
	}
	for _, path := range m.Ephemerals(c.ID) {
		if m.membership.level >= command.LevelCommandBounds && !m.Allowed(who, m.nodes.live[parentOf(path)].acl, command.PermDelete) {
			return state.PermissionDenied
		}
	}
	m.end(c.ID)
	return state.OK
}

func (m *Model) expire(c *command.Expire) state.Code {
	l := m.leases[c.ID]
	if l == nil || c.Generation != l.generation || c.Term != m.term || l.session && m.follows() {
		return state.Stale
	}
	m.end(c.ID)
	return state.OK
}

// end deletes a lease or session and all of its keys.
func (m *Model) end(id int64) {
	for _, k := range m.keysOf(id) {
		m.setKey(k, nil)
	}
	for _, path := range m.Ephemerals(id) {
		m.dropNode(path)
	}
	m.change(id, nil, func() { delete(m.leases, id) })
}

// Leases returns all leases and sessions, sorted by id.
func (m *Model) Leases() []state.Lease {
	var out []state.Lease
	for id, l := range m.leases {
		out = append(out, state.Lease{
			ID: id, TTL: (l.ttlMS + 999) / 1000, TTLMS: l.ttlMS, Generation: l.generation, Session: l.session,
			Ephemerals: len(m.Ephemerals(id)), Keys: len(m.keysOf(id)),
		})
	}
	slices.SortFunc(out, func(a, b state.Lease) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Session returns the data of a session. It returns false if there is none with this id.
func (m *Model) Session(id int64) (state.Session, bool) {
	s := m.session(id)
	if s == nil {
		return state.Session{}, false
	}
	return state.Session{
		ID: id, Password: s.password, TimeoutMS: int32(s.ttlMS), Generation: s.generation, Sequence: s.sequence,
	}, true
}

// keysOf returns the plain keys that end with a lease.
func (m *Model) keysOf(id int64) []string {
	return m.keys.paths(func(_ string, v *key) bool { return v.lease == id && id != 0 })
}

// LeaseKeys returns the keys that are deleted when a lease or session ends, in byte order.
func (m *Model) LeaseKeys(id int64) []string {
	out := m.keysOf(id)
	for _, path := range m.Ephemerals(id) {
		if m.hasKey(path) {
			out = append(out, m.settings.TreePrefix+path)
		}
	}
	slices.Sort(out)
	return out
}
