package replica

import (
	"context"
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
	p.r.store.Read(func(v state.View) { found = v.Reapable(now, reapMax) })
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
