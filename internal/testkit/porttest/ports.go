// Package porttest reserves loopback ports for tests. It has no dependencies, so that each test module can use it.
package porttest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// FreeAddress returns an address at which nothing listens. The test owns the port until it ends: no other test gets it
// while the same UDP port is taken, and nothing else here uses UDP.
func FreeAddress(t testing.TB) string {
	t.Helper()
	// The system uses ports above 32768 for outgoing connections. So none of these takes the port of a member that is
	// down for a moment.
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10_000+rand.IntN(22_000))
		mark, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { mark.Close() })
		if canListen(address) {
			return address
		}
	}
	t.Fatal("there are no free ports on 127.0.0.1")
	return ""
}

// canListen opens a port, and closes it.
func canListen(address string) bool {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	shutdown(l)
	return l.Close() == nil
}
