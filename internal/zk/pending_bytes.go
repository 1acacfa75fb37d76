package zk

import (
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/support/fair"
)

// defaultMaxServerBytes is the size of the unanswered requests of all connections.
const defaultMaxServerBytes = 256 << 20

// pendingBytes bounds the size of all pending requests of a server: writes until they are decided, others until they
// are answered. At the limit, connections stop reading from their sockets, and get the freed bytes in fair turns. Each
// connection may exceed it by the one request that it has read, and by requests that need not wait (see passesBudget).
type pendingBytes struct {
	limit int64
	used  atomic.Int64
	// waiting counts those in reserve.
	waiting atomic.Int32

	mu     sync.Mutex
	turns  fair.Queue[chan struct{}]
	closed chan struct{}
}

func newPendingBytes(limit int64) *pendingBytes {
	return &pendingBytes{limit: limit, closed: make(chan struct{})}
}

// add takes n bytes.
func (b *pendingBytes) add(n int) { b.used.Add(int64(n)) }

// release gives n bytes back.
func (b *pendingBytes) release(n int) {
	if b.used.Add(-int64(n)) < b.limit && b.waiting.Load() > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.admitLocked()
	}
}

// usedUp reports whether reserve would wait.
func (b *pendingBytes) usedUp() bool { return b.used.Load() >= b.limit }

// reserve waits for a flow's turn, and takes n > 0 bytes. It returns false if the budget was closed.
func (b *pendingBytes) reserve(f fair.Flow, n int) bool {
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	admitted := make(chan struct{})
	b.mu.Lock()
	b.turns.Push(f, int64(n), admitted)
	b.admitLocked()
	b.mu.Unlock()
	select {
	case <-admitted:
		return true
	case <-b.closed:
		return false
	}
}

func (b *pendingBytes) admitLocked() {
	for b.turns.Len() > 0 && !b.usedUp() {
		_, n := b.turns.Peek()
		b.used.Add(n)
		close(b.turns.Pop())
	}
}

// close ends all waits.
func (b *pendingBytes) close() { close(b.closed) }
