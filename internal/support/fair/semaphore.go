package fair

import (
	"context"
	"sync"
)

// Semaphore is a weighted semaphore whose waiters are served by a Queue. It is safe for concurrent use.
type Semaphore struct {
	mu      sync.Mutex
	free    int64
	waiting Queue[*waiter]
}

// waiter is a call of Acquire. One that has left stays in the queue until its turn.
type waiter struct {
	admitted chan struct{}
	units    int64
	hasLeft  bool
}

// NewSemaphore returns a Semaphore with n free units.
func NewSemaphore(n int64) *Semaphore { return &Semaphore{free: n} }

// TryAcquire takes n units if they are free and nobody waits.
func (s *Semaphore) TryAcquire(n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting.Len() > 0 || n > s.free {
		return false
	}
	s.free -= n
	return true
}

// Acquire waits for the flow's turn, and takes n units. If ctx ends first, it takes none and returns that error.
func (s *Semaphore) Acquire(ctx context.Context, f Flow, n int64) error {
	return s.AcquireAtCost(ctx, f, n, n)
}

// AcquireAtCost is Acquire for a caller whose cost in the queue is not n, because it keeps the units for longer.
func (s *Semaphore) AcquireAtCost(ctx context.Context, f Flow, n, cost int64) error {
	if err := ctx.Err(); err != nil || s.TryAcquire(n) {
		return err
	}
	w := &waiter{admitted: make(chan struct{}), units: n}
	s.mu.Lock()
	s.waiting.Push(f, cost, w)
	s.admitLocked()
	s.mu.Unlock()
	select {
	case <-w.admitted:
	case <-ctx.Done():
	}
	err := ctx.Err()
	if err != nil {
		s.leave(w)
	}
	return err
}

// Release gives n units back.
func (s *Semaphore) Release(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free += n
	s.admitLocked()
}

// leave ends a wait for units, which may have been granted meanwhile.
func (s *Semaphore) leave(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-w.admitted:
		s.free += w.units
	default:
		w.hasLeft = true
	}
	s.admitLocked()
}

func (s *Semaphore) admitLocked() {
	for s.waiting.Len() > 0 {
		if w, _ := s.waiting.Peek(); !w.hasLeft {
			if w.units > s.free {
				return
			}
			s.free -= w.units
			close(w.admitted)
		}
		s.waiting.Pop()
	}
}
