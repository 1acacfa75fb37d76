package replica

import (
	"sync"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// mailbox passes items from many goroutines to one, in order. It has no limit of its own. The budget of commands limits
// what is in it, and so do raft's limits on what is on its way to each member. Of other frames, a member sends a few in
// each tick.
type mailbox[T any] struct {
	mu     sync.Mutex
	items  []T
	signal chan struct{} // has a token while there may be items
}

func newMailbox[T any]() *mailbox[T] {
	return &mailbox[T]{signal: make(chan struct{}, 1)}
}

// put adds items and wakes the receiver.
func (b *mailbox[T]) put(items ...T) {
	b.mu.Lock()
	b.items = append(b.items, items...)
	b.mu.Unlock()
	wait.Signal(b.signal)
}

// leave adds items without waking the receiver, which finds them when it next takes.
func (b *mailbox[T]) leave(items ...T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.items = append(b.items, items...)
}

// spareItems is how many items a mailbox keeps memory for. A burst must not hold memory for ever.
const spareItems = 4096

// take returns all items. It reuses the memory of spare, which an earlier take returned, for the next ones.
func (b *mailbox[T]) take(spare []T) []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	if cap(spare) > spareItems {
		spare = nil
	}
	clear(spare)
	b.items = spare[:0]
	return items
}
