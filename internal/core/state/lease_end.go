package state

import "github.com/okapi-kv/okapi/internal/core/command"

// endLease ends a session or lease. It deletes its plain keys and then its znodes, each in the order of names. The
// lease itself ends with the command, so that readers in between find it as it was.
func (m *Machine) endLease(l *lease) {
	m.cmd.endedLease = l
	if m.deletePrepared(Deletion{Lease: l.id}) == nil {
		m.deleteKeys(sorted(l.keys, &m.steps))
	}
	for _, path := range sorted(l.nodes, &m.steps) {
		m.removeZnode(path)
		m.steps.yieldIfDue()
	}
	m.leaseChanged(l, true)
}

// leaseRevoke ends an etcd lease on request. It does not find sessions.
func (m *Machine) leaseRevoke(c *command.LeaseRevoke) (Code, any) {
	l := m.leases.grant(c.ID)
	if l == nil {
		return LeaseNotFound, nil
	}
	if code := m.mayDeleteNodes(l); code != OK {
		return code, nil
	}
	m.endLease(l)
	return OK, nil
}

// mayDeleteNodes says whether the access lists let the caller delete the znodes of a lease, as if it did so one by one.
// Below feature level 4 they are not checked. Roles were checked before, for all keys: see rights.lease.
func (m *Machine) mayDeleteNodes(l *lease) Code {
	if m.level < command.LevelCommandBounds {
		return OK
	}
	for path := range l.nodes { // in any order: one that is refused refuses all
		if code := m.mayDo(m.node(ParentOf(path)).acl, command.PermDelete); code != OK {
			return code
		}
		m.steps.step(0)
	}
	return OK
}

// mayDeleteNodes is Machine.mayDeleteNodes for a reader. Znodes can go between its steps.
func (v View) mayDeleteNodes(c *command.Caller, id int64) Code {
	m, steps := v.latest(), v.stepper()
	l := m.leases.grant(id)
	if l == nil {
		return OK
	}
	for path := range l.nodes { // in any order: one that is refused refuses all
		if parent := m.node(ParentOf(path)); parent != nil {
			if code := m.nodeAllows(c, parent.acl, command.PermDelete); code != OK {
				return code
			}
		}
		steps.step(0)
	}
	return OK
}

// expire ends a session or lease whose time is up. It is refused if the proposer knew an older state: in an earlier
// term, or before the session was attached again.
func (m *Machine) expire(c *command.Expire) (Code, any) {
	l := m.leases.get(c.ID)
	if l == nil || c.Term != m.term || c.Generation != l.generation {
		return Stale, nil
	}
	if l.kind == leaseSession && m.isCopy() {
		return Stale, nil // The ZooKeeper ends its sessions.
	}
	m.endLease(l)
	return OK, nil
}

// closeSession ends the caller's session: its ephemeral nodes go at one zxid, in the order of their paths.
func (m *Machine) closeSession() (Code, any) {
	l := m.leases.session(m.cmd.caller.Session)
	if l == nil {
		return SessionExpired, nil
	}
	m.endLease(l)
	return OK, nil
}
