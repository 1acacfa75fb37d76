package embed

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
)

// Link is a network path from clients to a member, with a port for each protocol. [Member.NewLink] returns one. Its
// methods are safe for concurrent use.
type Link struct {
	zooKeeper, etcd, nacos, consul, eureka string // addresses

	ports   []*net.TCPListener
	serving sync.WaitGroup

	mu          sync.Mutex
	changed     *sync.Cond        // signals the end of a partition or of a relay
	member      *server.Addresses // nil while the member does not run
	partitioned bool
	closed      bool
	relays      map[*relay]struct{}
}

// relay is a connection of a client, and the connection to the member that carries its bytes. Link.mu guards member and
// broken.
type relay struct {
	client *net.TCPConn
	member *net.TCPConn // nil until it is connected
	broken bool
}

// relayBytes is how many bytes a relay reads at once.
const relayBytes = 32 << 10

const freePort = "127.0.0.1:0"

// listen opens the ports of a link. It closes all connections until forwardTo is called.
func (o *options) listen() (l *Link, err error) {
	l = &Link{relays: map[*relay]struct{}{}}
	l.changed = sync.NewCond(&l.mu)
	l.zooKeeper, err = l.open(freePort, func(a *server.Addresses) net.Addr { return a.ZooKeeper[0] })
	if err == nil {
		l.etcd, err = l.open(freePort, func(a *server.Addresses) net.Addr { return a.Clients[0] })
	}
	if err == nil && o.hasRegistries {
		err = l.openRegistries()
	}
	if err != nil {
		l.close()
		return nil, wrap("open port", err)
	}
	return l, nil
}

// open serves a port, and returns its address.
func (l *Link) open(address string, target func(*server.Addresses) net.Addr) (string, error) {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return "", err
	}
	port, err := net.ListenTCP("tcp", at)
	if err != nil {
		return "", err
	}
	l.ports = append(l.ports, port)
	l.run(func() { l.servePort(port, target) })
	return port.Addr().String(), nil
}

// ZooKeeperAddr returns the link's address for ZooKeeper clients.
func (l *Link) ZooKeeperAddr() string { return l.zooKeeper }

// EtcdAddr returns the link's address for etcd clients.
func (l *Link) EtcdAddr() string { return l.etcd }

// URL returns [Link.EtcdAddr] as a URL, for HTTP clients.
func (l *Link) URL() string { return "http://" + l.EtcdAddr() }

// Disconnect closes the connections of the link's clients. They can connect again at once, and keep their sessions and
// leases if they do so in time.
func (l *Link) Disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disconnectLocked()
}

// Partition lets the link's connections hang, as in a network that loses all packets. Neither side gets data, or learns
// that the other one has closed. A new connection opens, and hangs too.
func (l *Link) Partition() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitioned = true
}

// Heal ends a partition. Both sides then get what was sent meanwhile.
func (l *Link) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partitioned = false
	l.changed.Broadcast()
}

// forwardTo closes all connections, and sends new ones to the member. With nil, it closes new ones too.
func (l *Link) forwardTo(member *server.Addresses) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.member = member
	l.disconnectLocked()
}

// isConnected reports whether a client can reach the member through the connection that the member sees from this
// address.
func (l *Link) isConnected(from netip.AddrPort) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.partitioned {
		return false
	}
	for r := range l.relays {
		if r.member != nil && r.member.LocalAddr().(*net.TCPAddr).Port == int(from.Port()) &&
			r.client.LocalAddr().String() == l.ZooKeeperAddr() {
			return !hasEnded(r.client)
		}
	}
	return false
}

// close closes the ports and all connections, and waits for the link's goroutines.
func (l *Link) close() {
	l.mu.Lock()
	l.closed = true
	l.disconnectLocked()
	l.mu.Unlock()
	for _, port := range l.ports {
		_ = port.Close() // It fails only if it is closed already.
	}
	l.serving.Wait()
}

// run calls serve in a goroutine for which close waits.
func (l *Link) run(serve func()) { l.serving.Go(serve) }

// servePort accepts connections until the port is closed. target selects the member's address for them.
func (l *Link) servePort(port *net.TCPListener, target func(*server.Addresses) net.Addr) {
	for {
		client, err := ports.Accept(context.Background(), port, clock.Real{}, nil)
		if err != nil {
			return
		}
		l.run(func() { l.serveClient(&relay{client: client.(*net.TCPConn)}, target) })
	}
}

// serveClient connects a client with the member, and relays bytes until both have closed.
func (l *Link) serveClient(r *relay, target func(*server.Addresses) net.Addr) {
	defer l.remove(r)
	to := l.add(r)
	if to == nil {
		return
	}
	member, err := net.DialTCP("tcp", nil, target(to).(*net.TCPAddr))
	if err != nil {
		return
	}
	l.mu.Lock()
	r.member = member
	broken := r.broken
	l.mu.Unlock()
	if broken {
		return
	}
	answered := make(chan struct{})
	l.run(func() {
		defer close(answered)
		l.copy(r, r.client, member)
	})
	l.copy(r, member, r.client)
	<-answered
}

// add adds a relay, and waits for the end of a partition. It returns the member's addresses, or nil if the relay must
// end.
func (l *Link) add(r *relay) *server.Addresses {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.relays[r], r.broken = struct{}{}, l.closed
	if !l.awaitHealLocked(r) {
		return nil
	}
	return l.member
}

// copy relays one direction until it ends.
func (l *Link) copy(r *relay, to, from *net.TCPConn) {
	buffer := make([]byte, relayBytes)
	for {
		n, err := from.Read(buffer)
		l.mu.Lock()
		passes := l.awaitHealLocked(r)
		l.mu.Unlock()
		if passes && err == nil {
			_, err = to.Write(buffer[:n])
		}
		if !passes || err != nil {
			_ = to.CloseWrite() // The other direction may go on: a four-letter word is answered after its end.
			return
		}
	}
}

// awaitHealLocked waits for the end of a partition. It returns false if the relay is broken.
func (l *Link) awaitHealLocked(r *relay) bool {
	for l.partitioned && !r.broken {
		l.changed.Wait()
	}
	return !r.broken
}

func (l *Link) remove(r *relay) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.breakLocked(r)
}

func (l *Link) disconnectLocked() {
	for r := range l.relays {
		l.breakLocked(r)
	}
	l.changed.Broadcast()
}

// breakLocked closes both connections of a relay. They may be closed already.
func (l *Link) breakLocked(r *relay) {
	delete(l.relays, r)
	r.broken = true
	_ = r.client.Close()
	if r.member != nil {
		_ = r.member.Close()
	}
}
