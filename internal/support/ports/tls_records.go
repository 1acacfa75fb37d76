package ports

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// recordBytesMax is the most data in one TLS record.
	recordBytesMax = 16 << 10
	// gatherBytesMax limits what RecordConn holds back.
	gatherBytesMax = 128 << 10
)

// RecordConn is the connection below a tls.Conn. It sends the records of one WriteRecords together. Package tls would
// make a system call, and wake the receiver, for each 16 KiB.
//
// Records are longer than their data, so the last one always completes the expected bytes. Nothing is held back after
// a write, and deadlines and Close work as without it.
type RecordConn struct {
	net.Conn
	// Buffers is shared with other connections, so that idle ones keep no memory.
	Buffers *sync.Pool

	expected atomic.Int64
	held     *[]byte // guarded by the lock with which tls.Conn writes
}

// WriteRecords is conn.Write, with fewer system calls if conn is TLS over a RecordConn. Only one goroutine may write to
// conn at a time.
func WriteRecords(conn net.Conn, b []byte) (int, error) {
	inner := conn
	if prefixed, ok := conn.(*PrefixedConn); ok {
		inner = prefixed.Conn
	}
	if secured, ok := inner.(*tls.Conn); ok && len(b) > recordBytesMax {
		if records, ok := secured.NetConn().(*RecordConn); ok {
			records.expected.Store(int64(len(b)))
		}
	}
	return conn.Write(b)
}

// Write implements net.Conn.
func (c *RecordConn) Write(record []byte) (int, error) {
	more := c.expected.Add(-int64(len(record))) > 0
	if c.held == nil && !more {
		return c.Conn.Write(record)
	}
	if c.held == nil {
		if c.held, _ = c.Buffers.Get().(*[]byte); c.held == nil {
			c.held = new([]byte)
		}
	}
	if *c.held = append(*c.held, record...); more && len(*c.held) < gatherBytesMax {
		return len(record), nil
	}
	_, err := c.Conn.Write(*c.held)
	*c.held = (*c.held)[:0]
	c.Buffers.Put(c.held)
	if c.held = nil; err != nil {
		return 0, err
	}
	return len(record), nil
}
