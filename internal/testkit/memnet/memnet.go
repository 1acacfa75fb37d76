// Package memnet is a TCP network in memory, for tests. A goroutine that waits for a real socket keeps the clock of
// testing/synctest from advancing. One that waits for this network does not.
//
// It has the behaviour of TCP that servers depend on: a port in use, a refused connection, a backlog, buffers and
// deadlines. It has no delay, and loses nothing. To cut a link, wrap Dial. Inside a bubble of synctest, use only a
// Network that was made there.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
)

const (
	// backlogMax limits the connections that a listener has not accepted yet. Dial waits for space.
	backlogMax = 128
	// bufferBytes is how much a writer may be ahead of its reader.
	bufferBytes = 256 << 10
	// portMin is the first port that the network picks itself.
	portMin = 40_000
)

// Network is a set of listeners. It has each IP address, and knows no host name but localhost. The zero value is an
// empty network. Its methods are safe for concurrent use.
type Network struct {
	// Unbuffered makes Dial wait for Accept, and Write for Read, as net.Pipe does. Set it before the first use.
	Unbuffered bool

	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	picked    uint16 // how many ports the network has picked
}

// FreeAddress returns an address of 127.0.0.1 that the network has not returned before.
func (n *Network) FreeAddress() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return netip.AddrPortFrom(loopback(), n.pickPortLocked()).String()
}

// Listen is net.Listen for TCP. An address in use is an error that wraps syscall.EADDRINUSE.
func (n *Network) Listen(network, address string) (net.Listener, error) {
	at, err := parse(network, address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = netip.AddrPortFrom(at.Addr(), n.pickPortLocked())
	}
	for taken := range n.listeners {
		if taken == at || taken.Port() == at.Port() && (taken.Addr().IsUnspecified() || at.Addr().IsUnspecified()) {
			return nil, systemError("listen", at, syscall.EADDRINUSE)
		}
	}
	l := &listener{network: n, at: at, backlog: make(chan net.Conn, n.size(backlogMax)), closed: make(chan struct{})}
	if n.listeners == nil {
		n.listeners = map[netip.AddrPort]*listener{}
	}
	n.listeners[at] = l
	return l, nil
}

// Dial is net.Dialer.DialContext for TCP. If nothing listens at the address, the error wraps syscall.ECONNREFUSED.
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := parse(network, address)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	if to.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(loopback(), to.Port())
	}
	l, from := n.route(to)
	if l == nil {
		return nil, systemError("dial", to, syscall.ECONNREFUSED)
	}
	client, server := newPair(from, to, n.size(bufferBytes))
	select {
	case l.backlog <- server:
		l.dropIfClosed()
		return client, nil
	case <-l.closed:
		return nil, systemError("dial", to, syscall.ECONNREFUSED)
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: ctx.Err()}
	}
}

// route returns the listener for an address, or nil, and the address from which a new connection comes.
func (n *Network) route(to netip.AddrPort) (l *listener, from netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, host := range []netip.Addr{to.Addr(), netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if l := n.listeners[netip.AddrPortFrom(host, to.Port())]; l != nil {
			return l, netip.AddrPortFrom(loopback(), n.pickPortLocked())
		}
	}
	return nil, from
}

func (n *Network) pickPortLocked() uint16 {
	n.picked++
	return portMin + n.picked%(1<<16-portMin)
}

// size returns the size of a backlog or buffer.
func (n *Network) size(buffered int) int {
	if n.Unbuffered {
		return 0
	}
	return buffered
}

func loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

func parse(network, address string) (netip.AddrPort, error) {
	if network != "tcp" {
		return netip.AddrPort{}, net.UnknownNetworkError(network)
	}
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: address}
	}
	switch host {
	case "":
		return netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(port)), nil
	case "localhost":
		return netip.AddrPortFrom(loopback(), uint16(port)), nil
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return netip.AddrPortFrom(ip, uint16(port)), nil
}

func systemError(op string, at netip.AddrPort, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: os.NewSyscallError(op, errno)}
}

// listener is an open port.
type listener struct {
	network *Network
	at      netip.AddrPort
	backlog chan net.Conn
	closed  chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It closes the connections that were not accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.at)
	close(l.closed)
	l.dropIfClosed()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// dropIfClosed closes the connections in the backlog of a closed listener. Dial calls it too, because it may add one
// while Close runs.
func (l *listener) dropIfClosed() {
	select {
	case <-l.closed:
	default:
		return
	}
	for {
		select {
		case c := <-l.backlog:
			_ = c.Close() // It was open, so this cannot fail.
		default:
			return
		}
	}
}
