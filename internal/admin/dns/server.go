// Package dns answers DNS queries for the instances of registered services, over UDP and TCP. It is the authority for
// one domain, and never asks another server. docs/services.md describes the names and records.
package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Server is a DNS server.
type Server struct {
	options Options
	zone    *zone

	mu          sync.Mutex
	connections map[net.Conn]time.Time // with the time of their last query
}

// Options are what New needs.
type Options struct {
	// TCP and UDP are the open ports. Run closes them.
	TCP []net.Listener
	UDP []*net.UDPConn
	// Domain is the domain of all names, such as okapi.internal.
	Domain string
	Source Source
	// Serving is closed when the member has caught up after its start. Until then, queries get SERVFAIL.
	Serving <-chan struct{}
	Metrics *telemetry.Metrics
}

// Source has the services that DNS may show. The server makes one call at a time.
type Source interface {
	// Changes returns the instances of each service that may have changed since the last call. A service that has gone
	// has none. The result is nil if nothing at all has changed, so that Vanished has the same results as before.
	Changes() map[string][]api.Instance
	// Vanished reports whether the entry of an instance was deleted without notice, and may still be shown.
	Vanished(entry api.Name) bool
}

const (
	// udpReaders is how many goroutines answer at each UDP port. Queries wait in the buffer of the socket. The system
	// drops those that do not fit.
	udpReaders = 4
	// connectionsMax limits the TCP connections. One more closes the one that has been idle for the longest time.
	connectionsMax = 256
	// connectionTimeout limits the wait for a query over TCP, together with the sending of its answer.
	connectionTimeout = 10 * time.Second
	// queryBytesMax limits a query. A real one has at most a few hundred bytes.
	queryBytesMax = 4096
	// errorPause is the wait after an error of a port that may pass, such as a lack of free descriptors.
	errorPause = 50 * time.Millisecond
)

// New returns a server.
func New(o Options) *Server {
	return &Server{options: o, zone: newZone(o.Source), connections: map[net.Conn]time.Time{}}
}

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	var all sync.WaitGroup
	for _, l := range s.options.TCP {
		all.Go(func() { s.serveTCP(ctx, l, &all) })
	}
	for _, conn := range s.options.UDP {
		reportDestinations(conn)
		for range udpReaders {
			all.Go(func() { s.serveUDP(conn) })
		}
	}
	<-ctx.Done()
	for _, l := range s.options.TCP {
		_ = l.Close() // It is not used again.
	}
	for _, conn := range s.options.UDP {
		_ = conn.Close() // It is not used again.
	}
	all.Wait()
	return nil
}

func (s *Server) serveUDP(conn *net.UDPConn) {
	query, control := make([]byte, queryBytesMax), make([]byte, controlBytesMax)
	for {
		n, controlBytes, _, client, err := conn.ReadMsgUDPAddrPort(query, control)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(errorPause)
			continue
		}
		if answer := s.answer(query[:n], udp); answer != nil {
			_, _, _ = conn.WriteMsgUDPAddrPort(answer, sourceFor(control[:controlBytes]), client) // The client asks again.
		}
	}
}

func (s *Server) serveTCP(ctx context.Context, l net.Listener, all *sync.WaitGroup) {
	for {
		conn, err := ports.Accept(ctx, l, clock.Real{}, nil)
		if err != nil {
			return
		}
		s.add(conn)
		all.Go(func() {
			defer s.remove(conn)
			defer context.AfterFunc(ctx, func() { s.remove(conn) })()
			for s.exchange(conn) {
			}
		})
	}
}

// exchange answers one query. It returns false if the connection must end. Each message begins with its length.
func (s *Server) exchange(conn net.Conn) bool {
	var length uint16
	if conn.SetDeadline(time.Now().Add(connectionTimeout)) != nil || binary.Read(conn, binary.BigEndian, &length) != nil || length > queryBytesMax {
		return false
	}
	query := make([]byte, length)
	if _, err := io.ReadFull(conn, query); err != nil {
		return false
	}
	s.touch(conn)
	answer := s.answer(query, tcp)
	if answer == nil {
		return false
	}
	parts := net.Buffers{binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer}
	_, err := parts.WriteTo(conn)
	return err == nil
}

// add registers a connection, and makes room for it. So idle connections cannot keep other clients out.
func (s *Server) add(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.connections) >= connectionsMax {
		var idlest net.Conn
		for other, last := range s.connections {
			if idlest == nil || last.Before(s.connections[idlest]) {
				idlest = other
			}
		}
		delete(s.connections, idlest)
		_ = idlest.Close() // Its goroutine notices.
	}
	s.connections[conn] = time.Now()
}

func (s *Server) touch(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, open := s.connections[conn]; open {
		s.connections[conn] = time.Now()
	}
}

func (s *Server) remove(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.connections, conn)
	_ = conn.Close() // It may be closed already.
}
