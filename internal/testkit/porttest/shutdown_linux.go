package porttest

import (
	"net"
	"syscall"
)

// shutdown stops a listener in all processes. After Close alone, a forked child keeps listening until its exec.
// syscall.ForkLock does not prevent that: Go's check for pidfd support forks without it.
func shutdown(l net.Listener) {
	conn, ok := l.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // Close follows.
	}
}
