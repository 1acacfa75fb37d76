package budget

import (
	"context"
	"runtime"

	"github.com/okapi-kv/okapi/internal/support/fair"
)

func turnsMax() int64 { return int64(max(1, runtime.GOMAXPROCS(0)/2)) }

// Turns lets half of the CPUs do one kind of large work, in fair turns. Two kinds together can take all CPUs.
type Turns struct{ free *fair.Semaphore }

func newTurns() Turns { return Turns{fair.NewSemaphore(fair.TurnCost * turnsMax())} }

// BeginLarge waits for a client's turn. Until EndLarge, the caller must not wait for a client or a second such turn.
func (t Turns) BeginLarge(f fair.Flow) { t.BeginLonger(f, 1) }

// BeginLonger is BeginLarge for a turn that takes n times as long. Shorter ones overtake it.
func (t Turns) BeginLonger(f fair.Flow, n int64) {
	_ = t.free.AcquireAtCost(context.Background(), f, fair.TurnCost, n*fair.TurnCost) // It fails only if the context ends.
}

// EndLarge ends a turn.
func (t Turns) EndLarge() { t.free.Release(fair.TurnCost) }

// beginHTTP is BeginLarge for an HTTP request, or returns the error of ctx. All such requests count as one client.
func (t Turns) beginHTTP(ctx context.Context) error {
	return t.free.Acquire(ctx, fair.Flow{}, fair.TurnCost)
}

// TakeTurn waits until an HTTP request may use a CPU for a few milliseconds. It also returns when ctx ends.
func TakeTurn(ctx context.Context) (end func()) {
	if m := memoryOf(ctx); m != nil && m.beginHTTP(ctx) == nil {
		return m.EndLarge
	}
	return func() {}
}
