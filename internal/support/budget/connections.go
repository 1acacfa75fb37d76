package budget

import (
	"container/list"
	"crypto/tls"
	"io"
	"net"
	"sync"
)

// Connections bounds the connections of all ports of a member together.
//
// # Idea
//
// A connection is pending until its client has sent enough to identify the request. Then the protocol server admits it
// as a client, or refuses it. Pending connections use the places that clients leave free. When no place is free, the
// pending connection that was silent for the longest time is closed. So silent connections never keep out a client that
// sends a request. They do not keep out health checks either, which a protocol server answers without admitting the
// connection.
//
// # Invariants
//
//   - A part of the places is always left to pending connections (pendingPart).
//   - The port with the most pending connections loses one first. So a flood at one port does not close the connections
//     of another one.
type Connections struct {
	max int

	mu            sync.Mutex
	open, clients int // open counts pending connections too
	ports         []*Port
}

const (
	// connectionsMin is the least number of places: a member with very few files still answers some clients.
	connectionsMin = 32
	// Clients never take one pendingPart-th of all places.
	pendingPart = 8
	// pendingMax is the limit of pending connections at a port. Each takes some 10 KiB.
	pendingMax = 4096
)

func newConnections(most int) *Connections { return &Connections{max: max(most, connectionsMin)} }

// Port has the connections of one protocol server.
type Port struct {
	all *Connections
	max int // of clients

	// Below, everything is guarded by all.mu.

	clients int
	pending list.List // of *Place; the one that was silent for longest is first
}

// Port registers a protocol server, which may have clientsMax clients.
func (c *Connections) Port(clientsMax int) *Port {
	p := &Port{all: c, max: clientsMax}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ports = append(c.ports, p)
	return p
}

// Clients returns how many clients the port has.
func (p *Port) Clients() int {
	p.all.mu.Lock()
	defer p.all.mu.Unlock()
	return p.clients
}

// Place is the place of one connection in the budget.
type Place struct {
	port   *Port
	conn   io.Closer
	entry  *list.Element // in port.pending; nil if the connection is not pending
	client bool
}

// Enter takes a place for a connection that was just accepted. Until it is admitted, the budget may close it at any
// time.
func (p *Port) Enter(conn io.Closer) *Place {
	c := p.all
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.pending.Len() >= pendingMax {
		p.closeOldestLocked()
	}
	if c.open >= c.max {
		c.mostPendingLocked().closeOldestLocked()
	}
	place := &Place{port: p, conn: conn}
	place.entry = p.pending.PushBack(place)
	c.open++
	return place
}

// mostPendingLocked returns the port with the most pending connections.
func (c *Connections) mostPendingLocked() *Port {
	fullest := c.ports[0]
	for _, p := range c.ports {
		if p.pending.Len() > fullest.pending.Len() {
			fullest = p
		}
	}
	return fullest
}

// closeOldestLocked closes the pending connection that has been silent for the longest time.
func (p *Port) closeOldestLocked() {
	if first := p.pending.Front(); first != nil {
		place := first.Value.(*Place)
		place.leaveLocked()
		_ = place.conn.Close() // Its next read or write fails.
	}
}

// Admit turns a pending connection into a client. It returns false if there are too many clients. The connection then
// stays pending.
func (p *Place) Admit() bool {
	c := p.port.all
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.entry == nil || p.port.clients >= p.port.max || c.clients >= c.max-c.max/pendingPart {
		return p.client
	}
	p.port.pending.Remove(p.entry)
	p.entry, p.client = nil, true
	p.port.clients++
	c.clients++
	return true
}

// touch makes a pending connection the newest one.
func (p *Place) touch() {
	p.port.all.mu.Lock()
	defer p.port.all.mu.Unlock()
	if p.entry != nil {
		p.port.pending.MoveToBack(p.entry)
	}
}

// Leave gives the place back. Further calls do nothing.
func (p *Place) Leave() {
	p.port.all.mu.Lock()
	defer p.port.all.mu.Unlock()
	p.leaveLocked()
}

func (p *Place) leaveLocked() {
	c := p.port.all
	switch {
	case p.entry != nil:
		p.port.pending.Remove(p.entry)
		p.entry = nil
	case p.client:
		p.client = false
		p.port.clients--
		c.clients--
	default:
		return
	}
	c.open--
}

// Conn is a connection with its place, which it gives back when it is closed.
type Conn struct {
	net.Conn
	*Place
}

// Accept takes a place for a connection that was just accepted.
func (p *Port) Accept(raw net.Conn) *Conn {
	if secured, ok := raw.(*tls.Conn); ok {
		return &Conn{raw, p.Enter(secured.NetConn())} // Close of a tls.Conn may wait for the client.
	}
	return &Conn{raw, p.Enter(raw)}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	defer c.Leave()
	return c.Conn.Close()
}

// Listener returns a listener for a server that has only short requests. Its connections are never admitted. When there
// are too many, the connection that has been idle for the longest time is closed.
func (p *Port) Listener(l net.Listener) net.Listener { return listener{l, p} }

type listener struct {
	net.Listener
	port *Port
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return pendingConn{l.port.Accept(raw)}, nil
}

// pendingConn is a connection that is never admitted. Each read and write makes it the newest pending one.
type pendingConn struct{ *Conn }

// Read implements net.Conn.
func (c pendingConn) Read(b []byte) (int, error) {
	defer c.touch()
	return c.Conn.Read(b)
}

// Write implements net.Conn.
func (c pendingConn) Write(b []byte) (int, error) {
	defer c.touch()
	return c.Conn.Write(b)
}
