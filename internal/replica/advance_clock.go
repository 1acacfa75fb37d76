package replica

import (
	"context"
	"math"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// AdvanceClock adds d to Options.ClockOffset, and takes it from the time that the sessions and leases in ids have left.
// When it returns, those that have no time left have ended, and so have the TTL nodes and containers that are due. It
// is for tests with a single member. The errors are those of Leases.KeepAlive.
func (r *Replica) AdvanceClock(ctx context.Context, d time.Duration, ids []int64) error {
	tick := time.Duration(r.opts.TickMS) * time.Millisecond
	total := r.opts.ClockOffset.Add(d)
	ticks := int64(total/tick - (total-d)/tick) // Steps that are shorter than a tick add up.
	if err := r.shortenLeases(ctx, ids, ticks); err != nil {
		return err
	}
	// A TTL node is due in the millisecond after its TTL, and the test may have written it in this one.
	if err := r.pause(ctx); err != nil {
		return err
	}
	for p := (reaper{r}); p.round(ctx); { // A parent may be due once its last child is gone.
	}
	return ctx.Err()
}

// ExpireLease ends a session or lease as if its time were up, and returns when it has ended. It is for tests with a
// single member. The errors are those of Leases.KeepAlive.
func (r *Replica) ExpireLease(ctx context.Context, id int64) error {
	return r.shortenLeases(ctx, []int64{id}, math.MaxInt64/2)
}

// shortenLeases takes ticks from sessions and leases, and waits for the end of those that have no time left.
func (r *Replica) shortenLeases(ctx context.Context, ids []int64, ticks int64) error {
	// A client gets its lease before the Node hears of it. The answer comes after that.
	if _, err := r.Leases.TimesLeft(ctx, ids); err != nil {
		return err
	}
	r.inbox.put(r.touched.take(r.monotonicMS)) // They are older, and must not renew afterwards.
	r.inbox.put(consensus.ShortenLeases{IDs: ids, Ticks: ticks})
	for {
		left, err := r.Leases.TimesLeft(ctx, ids)
		if err != nil {
			return err
		}
		var due []int64
		for i, ms := range left {
			if ms == 0 {
				due = append(due, ids[i])
			}
		}
		if ids = due; len(ids) == 0 {
			return nil
		}
		if err := r.pause(ctx); err != nil {
			return err
		}
	}
}

// pause waits for a millisecond, or until ctx ends.
func (r *Replica) pause(ctx context.Context) error {
	timer := r.opts.Clock.NewTimer(time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
