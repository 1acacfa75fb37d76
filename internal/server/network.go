package server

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

func (n Network) isReal() bool { return n.Listen == nil }

func (n Network) listen(address string) (net.Listener, error) {
	if n.isReal() {
		return net.Listen("tcp", address)
	}
	return n.Listen("tcp", address)
}
