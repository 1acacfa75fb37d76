package listen

import (
	"context"
	"net"
)

// Network has the TCP ports of a member, and its connections to other members. The zero value is the network of the
// operating system. A test sets both fields, to run whole members in memory and on the clock of testing/synctest.
//
// Unix sockets, UDP, host names, discovery and backups always use the operating system. A member on another network
// has no socket in its data directory.
type Network struct {
	// Listen replaces net.Listen.
	Listen func(network, address string) (net.Listener, error)
	// Dial replaces net.Dialer.DialContext.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// IsReal reports whether n is the network of the operating system.
func (n Network) IsReal() bool { return n.Listen == nil }

// ListenTCP opens a port.
func (n Network) ListenTCP(address string) (net.Listener, error) {
	if n.IsReal() {
		return net.Listen("tcp", address)
	}
	return n.Listen("tcp", address)
}
