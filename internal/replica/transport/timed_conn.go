package transport

import (
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// timedConn sets a new deadline for every read and for every chunk of a write. So only progress counts: a large frame
// on a slow link may take minutes, but a link without any progress for idle is dead.
type timedConn struct {
	net.Conn
	// idle is linkTimeout or snapshotTimeout.
	idle time.Duration
	// writesProveLife extends the deadline of a waiting read when the socket has taken a full chunk. A ping may be
	// behind many such chunks, so its answer may take long. Small writes prove nothing: the send buffer of a dead link
	// takes them for a long time.
	writesProveLife bool
}

// Read reads with a new deadline.
func (c *timedConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.idle)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Write writes b in chunks, each with a new deadline.
func (c *timedConn) Write(b []byte) (int, error) {
	written := 0
	for written < len(b) {
		chunk := b[written:min(written+chunkBytes, len(b))]
		if err := c.SetWriteDeadline(time.Now().Add(c.idle)); err != nil {
			return written, err
		}
		n, err := ports.WriteRecords(c.Conn, chunk)
		written += n
		if err != nil {
			return written, err
		}
		if c.writesProveLife && len(chunk) == chunkBytes {
			if err := c.SetReadDeadline(time.Now().Add(c.idle)); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}
