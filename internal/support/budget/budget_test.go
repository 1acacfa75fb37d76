package budget

import (
	"crypto/tls"
	"testing"
)

// TestSizes checks the sizes of a budget without options, and those that options cannot go below.
func TestSizes(t *testing.T) {
	for _, c := range []struct {
		options     Options
		connections int
		memory      int64
	}{
		{Options{}, 1 << 20, 256 << 20},
		{Options{Connections: 1, MemoryBytes: 1}, connectionsMin, MemoryBytesMin},
		{Options{Connections: 100, MemoryBytes: 100 << 20}, 100, 100 << 20},
	} {
		if b := New(c.options); b.Connections.max != c.connections || b.Memory.max != c.memory {
			t.Errorf("%+v: %d connections and %d bytes, want %d and %d", c.options, b.Connections.max, b.Memory.max, c.connections, c.memory)
		}
	}
}

// TestSecuredConnectionsCloseAtOnce checks that the budget closes the socket of a connection with TLS. Closing the
// connection itself would wait for its client.
func TestSecuredConnectionsCloseAtOnce(t *testing.T) {
	raw := &taker{}
	port := New(Options{}).Connections.Port(1)
	conn := port.Accept(tls.Server(raw, &tls.Config{}))
	if conn.Place.conn != raw {
		t.Errorf("the budget would close %T", conn.Place.conn)
	}
	if conn.Admit(); port.Clients() != 1 {
		t.Error("the client does not count")
	}
	if _ = conn.Close(); port.Clients() != 0 || !raw.closed {
		t.Errorf("after the end, %d clients count, and the socket is closed: %v", port.Clients(), raw.closed)
	}
}
