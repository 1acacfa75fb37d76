package transport

import "syscall"

const (
	// tcpNotsentLowat is TCP_NOTSENT_LOWAT, which package syscall lacks.
	tcpNotsentLowat = 25
	// unsentBytesMax is how many unsent bytes may wait in the system.
	unsentBytesMax = 2 * chunkBytes
)

// limitUnsent makes the system take only what it will send soon. Otherwise it takes megabytes, and then accepts no more
// until a third of them is free. Meanwhile a slow link looks dead. Bytes that were sent and not acknowledged are not
// limited, so long fast links stay fast.
func limitUnsent(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		// Without this option, the link works too.
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotsentLowat, unsentBytesMax)
	})
}
