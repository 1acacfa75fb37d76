package zk

import (
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// How many connections a member has, in all and for each address.
const (
	DefaultMaxConnections      = 65536
	DefaultMaxConnectionsPerIP = 60
)

// enter counts a new connection. It returns false if the server is stopping.
func (s *Server) enter(l *socketConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		s.srv.stats.rejected.Add(1)
		return false
	}
	s.accepted++
	l.number, l.place = s.accepted, s.clients.Enter(l.socket)
	s.conns[l] = struct{}{}
	s.srv.stats.connections.Add(1)
	return true
}

// admit counts a connection as a client, which it is unless it asks a four-letter word. It returns an error if there
// are too many clients.
func (s *Server) admit(l *socketConn) error {
	ip := l.conn.remote.Addr()
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.options.MaxConnectionsPerIP
	if limit > 0 && ip.IsValid() && s.perIP[ip] >= limit || !l.place.Admit() {
		s.srv.stats.rejected.Add(1)
		s.srv.refuse(l.conn, telemetry.TooManyClients, fmt.Sprintf(
			"the limit of connections is reached: there are %d, %d of them from this address (--zookeeper-max-cnxns, "+
				"--zookeeper-max-client-cnxns, and the limit of open files)", len(s.conns), s.perIP[ip]))
		return errTooManyClients
	}
	l.admitted = true
	s.perIP[ip]++
	return nil
}

var errTooManyClients = errors.New("there are too many clients")

// leave undoes enter and admit.
func (s *Server) leave(l *socketConn) {
	ip := l.conn.remote.Addr()
	l.place.Leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, l)
	if l.admitted {
		if s.perIP[ip]--; s.perIP[ip] == 0 {
			delete(s.perIP, ip)
		}
	}
	s.srv.stats.connections.Add(-1)
	if s.draining && len(s.conns) == 0 {
		close(s.empty)
	}
}
