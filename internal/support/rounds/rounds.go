// Package rounds lets the reads of many clients share one check that a member is up to date. Such a check is a round of
// messages between members, and costs as much for one read as for thousands.
package rounds

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Rounds collects reads. A read that arrives during a round waits for the next one: the present round may have begun
// before the newest write was committed. It is safe for concurrent use.
type Rounds[T any] struct {
	// isDone says that no client waits for a read any more. It is nil if the number of reads is bounded anyway.
	isDone func(T) bool

	mu      sync.Mutex
	waiting []T
	// sweepAt is the length of waiting at which reads that are done are dropped. Without a leader they would pile up.
	sweepAt int
	closed  bool
	// more holds a token if waiting may not be empty.
	more chan struct{}
}

// sweepMin is the smallest value of sweepAt.
const sweepMin = 1024

// New returns Rounds without a read. isDone, which may be nil, says that no client waits for a read any more.
func New[T any](isDone func(T) bool) *Rounds[T] {
	return &Rounds[T]{isDone: isDone, sweepAt: sweepMin, more: make(chan struct{}, 1)}
}

// Join adds a read to the next round. It returns false after the end of Run.
func (r *Rounds[T]) Join(read T) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	r.waiting = append(r.waiting, read)
	if r.isDone != nil && len(r.waiting) >= r.sweepAt {
		r.waiting = slices.DeleteFunc(r.waiting, r.isDone)
		r.sweepAt = max(2*len(r.waiting), sweepMin)
	}
	select {
	case r.more <- struct{}{}:
	default:
	}
	return true
}

// Take returns the waiting reads, for a round that the caller runs itself.
func (r *Rounds[T]) Take() []T { return r.exchange(nil) }

// exchange returns the waiting reads and reuses the memory of spare for the next ones.
func (r *Rounds[T]) exchange(spare []T) []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.waiting
	clear(spare)
	r.waiting = spare[:0]
	return taken
}

// Run runs one round after the other until ctx ends, and returns the reads that are left. No read can join after that.
//
// confirm returns when the member shows everything that was committed before the call. It has to return within the
// timeout. finish gets the reads of the round and the error of confirm, and must not keep the slice.
func (r *Rounds[T]) Run(ctx context.Context, timeout time.Duration, confirm func(context.Context) error, finish func(reads []T, err error)) (left []T) {
	var spare []T
	for {
		select {
		case <-ctx.Done():
			r.mu.Lock()
			r.closed = true
			r.mu.Unlock()
			return r.Take()
		case <-r.more:
		}
		reads := r.exchange(spare)
		limited, cancel := context.WithTimeout(ctx, timeout)
		err := confirm(limited)
		cancel()
		finish(reads, err)
		spare = reads
	}
}
