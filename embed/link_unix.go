//go:build unix

package embed

import (
	"net"
	"syscall"
)

// hasEnded reports whether the other side has closed a connection. It asks the system, because the goroutine that reads
// may not have run yet: a test may close a client, and call Advance at once.
func hasEnded(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	ended := true
	_ = raw.Control(func(fd uintptr) { // It fails only if the connection is closed.
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) // The socket does not block.
		ended = err == nil && n == 0 || err == syscall.ECONNRESET
	})
	return ended
}
