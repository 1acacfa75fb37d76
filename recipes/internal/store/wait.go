package store

import (
	"context"
	"math/rand/v2"
	"time"
)

// backoffFirst is the longest first wait of a Backoff.
const backoffFirst = 10 * time.Millisecond

// Backoff waits between attempts. Each wait is random, so that many clients do not come back at the same moment. Its
// upper bound doubles until it is Max.
type Backoff struct {
	Max   time.Duration
	bound time.Duration
}

// Wait waits once. Its only error is that of ctx.
func (b *Backoff) Wait(ctx context.Context) error { return Sleep(ctx, b.Next()) }

// Next returns the length of the next wait, for a caller that waits in its own way.
func (b *Backoff) Next() time.Duration {
	b.bound = min(max(2*b.bound, backoffFirst), b.Max)
	return rand.N(b.bound + 1)
}

// Reset makes the next wait short again.
func (b *Backoff) Reset() { b.bound = 0 }

// SleepUpTo waits for a random time of at most d. Its only error is that of ctx.
func SleepUpTo(ctx context.Context, d time.Duration) error { return Sleep(ctx, rand.N(d+1)) }

// Sleep waits for d. Its only error is that of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Remaining returns the time until t, which is a result of time.Now plus a duration. It asks two clocks and believes
// the one that is further on: the monotonic clock stands still while a machine sleeps, and the wall clock can be set
// back.
func Remaining(t time.Time) time.Duration { return min(time.Until(t), time.Until(t.Round(0))) }

// MergeCancel returns a context that has the values of ctx, and also ends with other, with the cause of other.
func MergeCancel(ctx, other context.Context) (context.Context, context.CancelFunc) {
	merged, cancel := context.WithCancelCause(ctx)
	if other.Err() != nil {
		cancel(context.Cause(other))
	}
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return merged, func() {
		stop()
		cancel(nil)
	}
}

// Signal puts a signal into a channel with room for one, unless it has one.
func Signal(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}
