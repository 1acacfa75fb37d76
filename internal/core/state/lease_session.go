package state

import "github.com/okapi-kv/okapi/internal/core/command"

// Session is what a view tells about a ZooKeeper session.
type Session struct {
	ID       int64
	Password [command.PasswordSize]byte
	// TimeoutMS is the negotiated timeout in milliseconds.
	TimeoutMS int32
	// Generation counts the connections that the session was attached to, from 1. Sequence is the number of the last
	// command that was applied in it.
	Generation, Sequence uint64
}

// openSession creates a session with the id and password that the member drew. An id that is taken, also by a lease, is
// refused, and the member draws another one.
func (m *Machine) openSession(c *command.OpenSession) (Code, any) {
	if c.ID == 0 {
		return BadArguments, nil // 0 stands for no session everywhere
	}
	if m.leases.get(c.ID) != nil {
		return SessionExists, nil
	}
	l := &lease{id: c.ID, kind: leaseSession, password: c.Password, timeoutMS: c.Timeout, generation: 1}
	m.addLease(l)
	return OK, l.sessionResult()
}

// openWith creates the session of its first command. Until then only one member knew the session, and has already
// answered the client. It returns nil if the command is not the first one, or if the id is taken. Below feature level
// 7, only OpenSession creates sessions.
func (m *Machine) openWith(c *command.Caller) *lease {
	if m.level < command.LevelClickHouse || c.Sequence != 1 || m.leases.get(c.Session) != nil {
		return nil
	}
	l := &lease{id: c.Session, kind: leaseSession, password: c.Opening.Password, timeoutMS: c.Opening.Timeout, generation: c.Generation}
	m.leases.put(l)
	m.digest += digestLease(l)
	m.leaseChanged(l, false)
	return l
}

// attachSession moves a session to a new connection. Pending commands of the old connection belong to the generation
// before, and will be refused. A wrong password is answered like an unknown session.
func (m *Machine) attachSession(c *command.AttachSession) (Code, any) {
	l := m.leases.session(c.ID)
	if l == nil || l.password != c.Password {
		return SessionExpired, nil
	}
	next := *l
	next.timeoutMS, next.generation, next.sequence = c.Timeout, l.generation+1, 0
	m.cmd.endedLease = l
	m.addLease(&next)
	return OK, next.sessionResult()
}

// sessionResult returns the result for the client that opens or attaches a session.
func (l *lease) sessionResult() *SessionResult {
	return &SessionResult{ID: l.id, Password: l.password, TimeoutMS: l.timeoutMS, Generation: l.generation}
}
