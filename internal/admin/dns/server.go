// Package dns answers DNS queries for the instances of registered services, over UDP and TCP. It is the authority for
// one domain, and refuses all other questions. It asks other servers only for the host names of registered instances.
// docs/services.md describes the names and records.
package dns

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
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
	hosts   *hostCache
	waiting chan struct{} // has an element for each UDP query that waits for host names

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
	// Datacenter turns on the names of Consul, unless it is empty.
	Datacenter string
	Source     Source
	// Serving is closed when the member may list services. Until then, queries get SERVFAIL.
	Serving <-chan struct{}
	Metrics *telemetry.Metrics
	// Resolver resolves the host names of instances. If it is nil, they have no addresses.
	Resolver Resolver
	Log      *slog.Logger
}

// Source has the services that DNS may show. The server makes one call at a time.
type Source interface {
	// Changes returns the instances of each label that may have changed since the last call. A label that has gone
	// has none. The result is nil if nothing at all has changed, so that Vanished has the same results as before.
	Changes() map[string][]api.Instance
	// IsIncomplete reports whether the last call of Changes found a part of a copy. Queries then get SERVFAIL.
	IsIncomplete() bool
	// Vanished reports whether the entry of an instance was deleted without notice, and may still be shown.
	Vanished(entry api.Name) bool
}

const (
	// udpReaders is how many goroutines answer at each UDP port. Queries wait in the buffer of the socket. The system
	// drops those that do not fit.
	udpReaders = 4
	// waitingMax limits the UDP queries that wait for host names. One more gets the addresses that are known.
	waitingMax = 256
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
	return &Server{
		options: o, zone: newZone(o.Source), hosts: newHostCache(o.Resolver, o.Log),
		waiting: make(chan struct{}, waitingMax), connections: map[net.Conn]time.Time{},
	}
}

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	var all sync.WaitGroup
	all.Go(func() { s.hosts.serve(ctx) })
	for _, l := range s.options.TCP {
		all.Go(func() { s.serveTCP(ctx, l, &all) })
	}
	for _, conn := range s.options.UDP {
		reportDestinations(conn)
		for range udpReaders {
			all.Go(func() { s.serveUDP(ctx, conn, &all) })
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

func (s *Server) serveUDP(ctx context.Context, conn *net.UDPConn, all *sync.WaitGroup) {
	bound := ipOf(conn.LocalAddr())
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
		destination := destinationOf(control[:controlBytes])
		via := route{over: udp, client: client.Addr().Unmap(), local: cmp.Or(destination, bound)}
		s.serveDatagram(ctx, query[:n], via, all, func(r *reply) {
			if answer := s.answer(r); answer != nil {
				_, _, _ = conn.WriteMsgUDPAddrPort(answer, controlFor(destination), client) // The client asks again.
			}
		})
	}
}

// serveDatagram sends the reply to a query. One that waits for host names gets a goroutine, so that it delays no other.
func (s *Server) serveDatagram(ctx context.Context, query []byte, via route, all *sync.WaitGroup, send func(*reply)) {
	r := s.prepare(query, via)
	if len(r.pending) == 0 {
		send(r)
		return
	}
	select {
	case s.waiting <- struct{}{}:
		kept := bytes.Clone(query)
		all.Go(func() {
			awaitLookups(ctx, r.pending)
			send(s.prepare(kept, via))
			<-s.waiting
		})
	default:
		send(r)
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
			for s.exchange(ctx, conn) {
			}
		})
	}
}

// exchange answers one query. It returns false if the connection must end. Each message begins with its length.
func (s *Server) exchange(ctx context.Context, conn net.Conn) bool {
	var length uint16
	if conn.SetDeadline(time.Now().Add(connectionTimeout)) != nil || binary.Read(conn, binary.BigEndian, &length) != nil || length > queryBytesMax {
		return false
	}
	query := make([]byte, length)
	if _, err := io.ReadFull(conn, query); err != nil {
		return false
	}
	s.touch(conn)
	r := s.prepare(query, route{over: tcp, client: ipOf(conn.RemoteAddr()), local: ipOf(conn.LocalAddr())})
	if len(r.pending) > 0 {
		awaitLookups(ctx, r.pending)
		r = s.prepare(query, r.route)
	}
	answer := s.answer(r)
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

// ipOf returns the IP address of one end of a socket. It is not valid for a socket that listens on all addresses.
func ipOf(end net.Addr) netip.Addr {
	address, err := netip.ParseAddrPort(end.String())
	if err != nil || address.Addr().IsUnspecified() {
		return netip.Addr{}
	}
	return address.Addr().Unmap()
}
