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
// Package net announces each call as one that may block. That wakes the runtime's monitor thread, which then looks
// every 20 µs whether the call has returned, and gives the processor to another thread if it has not. But a socket
// never blocks: if it is not ready, the goroutine waits in the poller, here as well. See docs/adr/0033.
type Socket struct {
	*net.TCPConn
	raw           syscall.RawConn
	reads, writes socketCall
}

// socketCall is a read or a write under way.
type socketCall struct {
	// try makes the system call. It returns false if the socket is not ready. It is made once, so that a call allocates
	// nothing.
	try func(fd uintptr) bool

	mu  sync.Mutex
	b   []byte
	n   int   // bytes that were read or written
	err error // of the system call
}

// rawBytesMax is the most that is copied in a call of which the scheduler does not know. The garbage collector cannot
// stop the thread meanwhile.
const rawBytesMax = 64 << 10

// NewSocket returns a TCP connection as a Socket. It returns other connections unchanged, and so it does on Windows.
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

// run makes the call for b. poll tries it until it is over, and waits for the socket in between.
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

// write is try for a write. It is over when all bytes are written.
func (c *socketCall) write(fd uintptr) bool {
	for c.err = nil; c.n < len(c.b) && c.err == nil; {
		var n int
		n, c.err = writeSocket(fd, c.b[c.n:])
		c.n += n
	}
	return !errors.Is(c.err, syscall.EAGAIN)
}
