package ports

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// Socket is a TCP connection that makes small reads and writes without telling Go's scheduler.
//
// Package net tells the scheduler that each call may block. That wakes the runtime's monitor thread, which checks every
// 20 µs whether the call has returned. If not, it gives the processor to another thread. But a call on a socket never
// blocks. If the socket is not ready, the goroutine waits in Go's poller, as with package net. See docs/adr/0033.
type Socket struct {
	*net.TCPConn
	raw           syscall.RawConn
	reads, writes socketCall
}

// socketCall is a read or a write under way.
type socketCall struct {
	// try makes the system call. It returns false if the socket is not ready. The func value is created once, so that a
	// call allocates nothing.
	try func(fd uintptr) bool

	mu  sync.Mutex
	b   []byte
	n   int   // bytes that were read or written
	err error // of the system call
}

// rawBytesMax limits the bytes of a raw system call. The garbage collector cannot stop a thread during such a call.
const rawBytesMax = 64 << 10

// NewSocket returns a TCP connection as a Socket. It returns other connections unchanged. On Windows, it returns all
// connections unchanged.
func NewSocket(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || !hasSocketCalls {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &Socket{TCPConn: tcp, raw: raw}
	s.reads.try, s.writes.try = s.reads.read, s.writes.write
	return s
}

// Read implements net.Conn.
func (s *Socket) Read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > rawBytesMax {
		return s.TCPConn.Read(b)
	}
	n, err := s.reads.run(b, s.raw.Read)
	switch {
	case err != nil:
		return 0, s.opError("read", err)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn.
func (s *Socket) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > rawBytesMax {
		return s.TCPConn.Write(b)
	}
	n, err := s.writes.run(b, s.raw.Write)
	if err != nil {
		return n, s.opError("write", err)
	}
	return n, nil
}

// opError returns the error that package net has for a failed read or write.
func (s *Socket) opError(op string, err error) error {
	if waiting, ok := errors.AsType[*net.OpError](err); ok {
		err = waiting.Err
	} else {
		err = os.NewSyscallError(op, err)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
}

// run makes the call for b. poll calls try until it returns true, and waits for the socket in between.
func (c *socketCall) run(b []byte, poll func(try func(fd uintptr) bool) error) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.b, c.n = b, 0
	err := poll(c.try)
	c.b = nil
	if err == nil {
		err = c.err
	}
	return c.n, err
}

// read is try for a read.
func (c *socketCall) read(fd uintptr) bool {
	c.n, c.err = readSocket(fd, c.b)
	return !errors.Is(c.err, syscall.EAGAIN)
}

// write is try for a write. It returns true when all bytes are written, or after an error other than EAGAIN.
func (c *socketCall) write(fd uintptr) bool {
	for c.err = nil; c.n < len(c.b) && c.err == nil; {
		var n int
		n, c.err = writeSocket(fd, c.b[c.n:])
		c.n += n
	}
	return !errors.Is(c.err, syscall.EAGAIN)
}
