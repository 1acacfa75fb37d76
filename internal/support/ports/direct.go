package ports

import (
	"io"
	"syscall"
)

// Direct writes to a connection without waiting for its client. One goroutine at a time may use it. Other goroutines
// may write to the connection at the same time: the bytes of two writes are never mixed.
type Direct struct {
	raw syscall.RawConn
	// write is made once, so that Write allocates nothing. b is what it writes, and n the number of bytes written.
	write func(fd uintptr) bool
	b     []byte
	n     int
}

// DirectTo returns a Direct for a connection; nil if it cannot be written directly, as with TLS.
func DirectTo(conn io.Writer) *Direct {
	c, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil
	}
	d := &Direct{raw: raw}
	d.write = func(fd uintptr) bool {
		d.n, _ = writeSocket(fd, d.b) // writing the rest returns the same error
		return true
	}
	return d
}

// Write writes as much as the connection takes at once, up to 64 KiB, and returns the number of bytes. That is 0 if the
// connection has ended, or if its write deadline has passed.
func (d *Direct) Write(b []byte) int {
	if d == nil {
		return 0
	}
	d.b, d.n = b[:min(len(b), rawBytesMax)], 0
	_ = d.raw.Write(d.write) // writing the rest returns the same error
	d.b = nil
	return d.n
}
