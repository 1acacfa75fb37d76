package zk

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/budget"
)

// unread counts the replies that a client has not read, in the memory that all clients share. If a reply does not fit,
// its request stays at the head of the queue. The result is dropped, and read again later. The mutex of the connection
// guards the fields.
type unread struct {
	conn    *conn
	account budget.Account
	// sending is how many bytes are on their way to the client.
	sending int
	// wanted is how large the reply is that waits for memory; 0 if none does.
	wanted int
}

// count updates the account to the current size of the replies.
func (u *unread) count() {
	if now := int64(len(u.conn.out.buf) + u.sending); now != u.account.Used() {
		u.account.Add(now - u.account.Used())
	}
}

// sent records that n bytes were sent, or lost.
func (u *unread) sent(n int) {
	if n > 2*socketBufferBytes { // more than the system buffers, so the client has read some
		u.account.HasRead()
	}
	u.sending = 0
	u.count()
}

// fits reports whether there is memory for a reply. If there is none, the connection waits for it.
func (u *unread) fits(bytes int) bool {
	if bytes <= budget.SmallBytes && u.account.Used()+int64(bytes) <= budget.SmallBytes {
		return true
	}
	u.count()
	if u.account.Fits(int64(bytes)) {
		return true
	}
	u.wanted = bytes
	return false
}

// waits reports whether there is still no memory for the reply that waits for it.
func (u *unread) waits() bool {
	u.count()
	returns := u.conn.srv.memory.Releases() // Read before the check, so that memory given back after it is not missed.
	if u.account.Fits(int64(u.wanted)) {
		u.wanted = 0
		return false
	}
	u.conn.srv.memories.add(u.conn.io, returns)
	return true
}

// mayExceed reports whether there may be too little memory for a large reply.
func (u *unread) mayExceed() bool { return !u.account.Fits(multiReadMax) }

// fitsWatch carries out a read that sets a watch, only to learn the size of its reply. It reports whether there is
// memory for it.
func (u *unread) fitsWatch(it *item) bool {
	l := &u.conn.tree
	defer l.release()
	if err := l.read(u.conn, it); err != nil {
		u.conn.finish(err)
		return false
	}
	return u.fits(l.size())
}

// close gives back what the connection has.
func (u *unread) close() {
	u.conn.mu.Lock()
	u.sending, u.conn.out.buf = 0, nil
	u.count()
	u.conn.mu.Unlock()
	u.conn.inbox.take(nil, 0)
}

// memoryQueue has the connections that wait until others give memory back, in the order in which they came.
type memoryQueue struct {
	added chan struct{} // has a token after a connection was added

	mu      sync.Mutex
	waiting []memoryWaiter
	queued  map[connIO]struct{}
}

// memoryWaiter is a connection that found no memory. Memory.Releases was releases then.
type memoryWaiter struct {
	conn    connIO
	returns uint64
}

func (q *memoryQueue) add(o connIO, returns uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, there := q.queued[o]; there {
		return
	}
	if q.queued == nil {
		q.queued = make(map[connIO]struct{})
	}
	q.queued[o] = struct{}{}
	q.waiting = append(q.waiting, memoryWaiter{o, returns})
	select {
	case q.added <- struct{}{}:
	default:
	}
}

// isEmpty reports whether no connection waits.
func (q *memoryQueue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting) == 0
}

const (
	// memoryInterval is the time between two looks for memory that was given back, and memoryWakes is how many
	// connections try again then.
	memoryInterval = 50 * time.Millisecond
	memoryWakes    = 16
)

// next removes and returns the connections that try again now. Those for which there was no memory since it was last
// given back wait on.
func (q *memoryQueue) next(returns uint64) (some []connIO) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(w memoryWaiter) bool {
		if w.returns == returns || len(some) == memoryWakes {
			return false
		}
		some = append(some, w.conn)
		delete(q.queued, w.conn)
		return true
	})
	return some
}

// runMemory wakes connections that wait for memory, until ctx ends. Its timer is stopped while none waits.
func (s *services) runMemory(ctx context.Context) {
	timer := s.clock.NewTimer(memoryInterval)
	defer timer.Stop()
	for {
		if s.memories.isEmpty() {
			timer.Stop()
			select {
			case <-ctx.Done():
				return
			case <-s.memories.added:
			}
		}
		timer.Reset(memoryInterval)
		select {
		case <-ctx.Done():
			return
		case <-timer.C():
		}
		for _, o := range s.memories.next(s.memory.Releases()) {
			o.wake()
		}
	}
}
