// Package ports is for listeners that take clear text, TLS or both, and for finding out which of them a connection
// uses. It also reads and writes the sockets of clients and members.
package ports

import (
	"net"
	"slices"
)

// RecordHandshake is the first byte of a connection with TLS (RFC 8446, 5.1). No HTTP request, no frame or four-letter
// word of ZooKeeper, and no first message of a member begins with it.
const RecordHandshake = 0x16

// Port is a listener with the kinds of connections that it takes: clear text, TLS or either.
type Port struct {
	net.Listener
	Clear, Secure bool
}

// Of returns the ports of the listeners for clear text and for TLS. One that is in both lists takes either.
func Of(clear, secure []net.Listener) []Port {
	var all []Port
	for _, l := range clear {
		all = append(all, Port{l, true, slices.Contains(secure, l)})
	}
	for _, l := range secure {
		if !slices.Contains(clear, l) {
			all = append(all, Port{l, false, true})
		}
	}
	return all
}

// PrefixedConn is a connection from which some bytes, Head, were already read. Like any connection, only one goroutine
// at a time may read it.
type PrefixedConn struct {
	net.Conn
	Head []byte
}

// Read returns the bytes of Head first.
func (b *PrefixedConn) Read(p []byte) (int, error) {
	if len(b.Head) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.Head)
	b.Head = b.Head[n:]
	return n, nil
}
