package replica

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// reaper deletes empty containers and TTL nodes whose time is over, while this member leads. It only proposes the
// deletions, and the state machine checks again. So it does no harm if two members believe for a while that they lead.
type reaper struct {
	r *Replica
}

// reapMax is how many nodes one round deletes, so that very many of them do not delay clients.
const reapMax = 2000

// run makes a round in each interval.
func (p *reaper) run(ctx context.Context) error {
	ticker := time.NewTicker(p.r.opts.ReapInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			if p.r.Status().Leads {
				p.round(ctx)
			}
		}
	}
}

// round proposes the deletions that are due, and waits for their outcome, so that rounds do not pile up. It reports
// whether it has deleted a node.
func (p *reaper) round(ctx context.Context) (deleted bool) {
	var found []command.Reap
	now := p.r.wallMS()
	p.r.store.Read(func(v state.View) {
		found = slices.DeleteFunc(v.Reapable(now, reapMax), func(c command.Reap) bool { return p.awaitsRenewal(v, c.Path, now) })
	})
	settled := make(chan bool, len(found))
	for i := range found {
		err := p.r.Submit(command.Caller{}, &found[i], func(res state.Result, err error) { settled <- err == nil && res.Code == state.OK })
		if err != nil {
			return false // it is stopping
		}
	}
	for range found {
		select {
		case done := <-settled:
			deleted = deleted || done
		case <-ctx.Done():
			return false
		}
	}
	return deleted
}

// awaitsRenewal reports whether a node that acts as a lease may be due only because there was no leader.
func (p *reaper) awaitsRenewal(v state.View, path string, nowMS int64) bool {
	it, _ := state.Browse(v, &command.Caller{Protocol: command.Internal}).Item(path, true)
	return it.TTLMS > max(nowMS-p.r.leaderSinceMS.Load(), 0) && p.r.opts.ActsAsLease != nil && p.r.opts.ActsAsLease(&it)
}
