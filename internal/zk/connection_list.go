package zk

import (
	"net/netip"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Connection describes the client of a session.
type Connection struct {
	Session int64
	Address netip.AddrPort
	Since   time.Time
	// Watches is the number of paths on which the client has watches.
	Watches int
	// Identities are those that the client has proven, as scheme:id, without hashes of passwords.
	Identities []string
}

// Connections returns the connections that serve a session, in no order.
func (s *Server) Connections() []Connection {
	links := s.srv.conns()
	all := make([]Connection, 0, len(links))
	for _, l := range links {
		l.conn.mu.Lock()
		id, caller := l.conn.id, l.conn.caller
		l.conn.mu.Unlock()
		if caller.Session == 0 {
			continue
		}
		all = append(all, Connection{
			Session: caller.Session, Address: l.conn.remote, Since: l.acceptedAt, Watches: s.srv.notifier.watchesOf(id), Identities: namesOf(caller.Identities),
		})
	}
	return all
}

// namesOf returns the names of identities, without secrets. It leaves out the address of the client.
func namesOf(ids []command.Identity) (names []string) {
	for _, id := range ids {
		name := id.ID
		switch id.Scheme {
		case "ip", command.SchemeAnySASL:
			continue
		case "digest":
			name, _, _ = strings.Cut(name, ":")
		}
		names = append(names, strings.TrimSuffix(id.Scheme+":"+name, ":"))
	}
	return names
}

// Disconnect ends the connection of a session, if it has one here. Its client can attach it again.
func (s *Server) Disconnect(session int64) {
	if c := s.srv.sessions.of(session); c != nil {
		c.inbox.end(errNotConfirmed)
	}
}
