package transport

import (
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// A goroutine that sends a small frame writes it to the socket itself if the writer of the connection is idle. Waking
// the writer takes as long as the write, and on a machine with few processors the writer may have to wait for one. Then
// the second member would get an entry only after the leader's disk has it.

const (
	// directBytesMax is the size of the largest frame that is written directly. The call must not take long.
	directBytesMax = 4 << 10
	// directPause is the shortest time between two direct writes. Frames that come faster gather in the queue, and
	// leave with one write.
	directPause = 50 * time.Microsecond
)

// writeDirectly writes a frame if the connection takes it at once, and otherwise leaves it to the writer. peer.mu must
// be held.
func (q *queue) writeDirectly(frame []byte) bool {
	if q.idle == nil || len(q.frames) > 0 || len(q.rest) > 0 || len(frame) > directBytesMax {
		return false
	}
	if time.Since(q.wroteAt) < directPause {
		return false
	}
	q.buffer = append(appendFrameHeader(q.buffer[:0], frame), frame...)
	n := q.idle.Write(q.buffer)
	q.wroteAt = time.Now()
	if n == 0 {
		return false
	}
	if n < len(q.buffer) {
		q.rest = append(q.rest, q.buffer[n:]...)
		wait.Signal(q.wake)
	}
	return true
}
