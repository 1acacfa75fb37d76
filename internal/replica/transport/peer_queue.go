package transport

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// queueBytes is the size at which the queue of a connection takes no more frames.
const queueBytes = FrameBytesMax + 32<<20

// frameOverheadBytes is what a queued frame costs besides its bytes. So the limit of bytes also limits the number of
// frames.
const frameOverheadBytes = 64

// queue holds the frames that wait for one connection. It has two slices: callers of enqueue fill one while the
// connection's goroutine writes the other, and then they are exchanged. bytes counts both, so a slow write shows as a
// full queue.
type queue struct {
	// wake says that there are new frames. It holds one token.
	wake  chan struct{}
	bytes atomic.Int64

	// peer.mu guards the fields below.

	frames [][]byte
	// idle is the connection while its writer has nothing to write; see writeDirectly. That function writes at wroteAt,
	// from buffer, and leaves in rest the part of the frame that the system did not take.
	idle         *ports.Direct
	rest, buffer []byte
	wroteAt      time.Time
}

// written subtracts a frame that is in the socket, or lost with it.
func (q *queue) written(frame []byte) {
	q.bytes.Add(-int64(len(frame) + frameOverheadBytes))
}

func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// The reasons why a frame is not queued.
var (
	errNotLinked = errors.New("member is not linked")
	errQueueFull = errors.New("queue for the member is full")
)

// enqueue adds a frame to a queue if there is a link and the queue holds less than bytesMax. So a frame of any size
// gets in when those before it are written. The queue exceeds bytesMax by one frame at most.
func (p *peer) enqueue(q *queue, frame []byte, bytesMax int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.link == nil {
		return errNotLinked
	}
	if p.link.quick == nil {
		q = p.bulk
	}
	switch {
	case len(frame) > p.link.frameBytesMax:
		return errFrameSize
	case q.bytes.Load() >= int64(bytesMax):
		return errQueueFull
	}
	if q.writeDirectly(frame) {
		p.sent(frame)
		return nil
	}
	q.bytes.Add(int64(len(frame) + frameOverheadBytes))
	q.frames = append(q.frames, frame)
	wait.Signal(q.wake)
	return nil
}

// take returns all frames of a queue, and makes spare the empty slice for new ones. Until setIdle is called, only the
// writer writes to the connection, and it owns q.rest.
func (p *peer) take(q *queue, spare [][]byte) [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	batch := q.frames
	q.frames, q.idle = spare[:0], nil
	return batch
}

// setIdle says that the writer of a connection has written everything. It returns false if there are new frames.
func (p *peer) setIdle(q *queue, conn *ports.Direct) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(q.frames) > 0 {
		return false
	}
	q.idle = conn
	return true
}
