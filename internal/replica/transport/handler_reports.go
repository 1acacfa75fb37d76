package transport

import (
	"context"
	"sync"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// reports collects reports for the handler. The handler's own goroutines call Send and SendSnapshot, so these never
// call it back. There is one entry for each peer, however many frames were dropped.
type reports struct {
	wake chan struct{}

	mu          sync.Mutex
	unreachable map[uint64]bool
	ended       map[uint64]bool
	failed      map[uint64]int
}

func newReports() *reports {
	return &reports{
		wake:        make(chan struct{}, 1),
		unreachable: make(map[uint64]bool),
		ended:       make(map[uint64]bool),
		failed:      make(map[uint64]int),
	}
}

func (r *reports) dropped(to uint64) {
	r.mu.Lock()
	r.unreachable[to] = true
	r.mu.Unlock()
	wait.Signal(r.wake)
}

func (r *reports) hasEnded(peer uint64) {
	r.mu.Lock()
	r.ended[peer] = true
	r.mu.Unlock()
	wait.Signal(r.wake)
}

func (r *reports) snapshotFailed(to uint64) {
	r.mu.Lock()
	r.failed[to]++
	r.mu.Unlock()
	wait.Signal(r.wake)
}

// deliver passes all collected reports to h, without holding the lock.
func (r *reports) deliver(h Handler) {
	r.mu.Lock()
	unreachable, ended, failed := takeAll(&r.unreachable), takeAll(&r.ended), takeAll(&r.failed)
	r.mu.Unlock()
	// The reports about different peers are independent, so the order of the map does not matter.
	for to := range unreachable {
		h.Unreachable(to)
	}
	for peer := range ended {
		h.PeerExited(peer)
	}
	for to, times := range failed {
		for range times {
			h.SnapshotSent(to, false)
		}
	}
}

// takeAll returns the entries of a map, and puts an empty map in its place. It returns nil if there are none. The
// caller holds the lock of the map.
func takeAll[V any](m *map[uint64]V) map[uint64]V {
	if len(*m) == 0 {
		return nil
	}
	all := *m
	*m = make(map[uint64]V)
	return all
}

func (t *Transport) runReports(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.reports.wake:
			t.reports.deliver(t.options.Handler)
		}
	}
}
