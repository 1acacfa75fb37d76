package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection. It waits only with sync.Cond, which synctest counts as blocked.
type conn struct {
	local, remote netip.AddrPort
	peer          *conn
	bufferBytes   int

	changed               *sync.Cond // shared by both ends; its lock guards the fields below
	unread                bytes.Buffer
	closed, writing       bool
	readLimit, writeLimit deadline
}

// deadline is a time limit, and the timer that wakes the calls that wait.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func newPair(from, to netip.AddrPort, bufferBytes int) (client, server *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	client = &conn{local: from, remote: to, bufferBytes: bufferBytes, changed: changed}
	server = &conn{local: to, remote: from, bufferBytes: bufferBytes, changed: changed, peer: client}
	client.peer = server
	return client, server
}

// Read implements net.Conn. After the other end is closed, it returns what that end has written, and then io.EOF.
func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for ; ; c.changed.Wait() {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case c.readLimit.passed():
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case c.unread.Len() > 0 || len(b) == 0:
			c.changed.Broadcast()
			return c.unread.Read(b)
		case c.peer.closed:
			return 0, io.EOF
		}
	}
}

// Write implements net.Conn. The bytes of two calls are never mixed.
func (c *conn) Write(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for c.writing && c.writeErrorLocked() == nil {
		c.changed.Wait()
	}
	if err := c.writeErrorLocked(); err != nil {
		return 0, err
	}
	c.writing = true
	defer func() { c.writing = false; c.changed.Broadcast() }()
	unread := &c.peer.unread
	unread.Write(b)
	c.changed.Broadcast()
	for ; unread.Len() > c.bufferBytes; c.changed.Wait() {
		if err := c.writeErrorLocked(); err != nil {
			unsent := unread.Len() - c.bufferBytes
			unread.Truncate(c.bufferBytes)
			return len(b) - unsent, err
		}
	}
	return len(b), nil
}

func (c *conn) writeErrorLocked() error {
	switch {
	case c.closed:
		return c.opError("write", net.ErrClosed)
	case c.writeLimit.passed():
		return c.opError("write", os.ErrDeadlineExceeded)
	case c.peer.closed:
		return c.opError("write", os.NewSyscallError("write", syscall.EPIPE))
	}
	return nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.closed = true
	c.changed.Broadcast()
	return nil
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error { return c.setDeadlines(t, &c.readLimit, &c.writeLimit) }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadlines(t, &c.readLimit) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.writeLimit) }

func (c *conn) setDeadlines(t time.Time, deadlines ...*deadline) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	for _, d := range deadlines {
		if d.timer != nil {
			d.timer.Stop()
		}
		if *d = (deadline{at: t}); !t.IsZero() {
			d.timer = time.AfterFunc(time.Until(t), c.wake)
		}
	}
	return nil
}

func (c *conn) wake() {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.changed.Broadcast()
}

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }
