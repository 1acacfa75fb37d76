package upkeep

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// compactor compacts the history of plain keys automatically, while its member leads. It follows etcd's rules
// (server/etcdserver/api/v3compactor):
//
//   - To keep a period, it compacts at the revision from the beginning of that period. It does so for the first time
//     after one period, and then once in each period, but at least every hour.
//   - To keep a number of revisions, it checks every five minutes.
//
// Every member records the revisions of the last period, so that a new leader can continue.
type compactor struct {
	history history
	clock   clock.Clock
	// period is the time whose history is kept. If it is 0, revisions is the number of revisions to keep.
	period    time.Duration
	revisions int64

	noted []int64   // the revisions at the last checks in one period, oldest first
	last  int64     // the revision of the last compaction
	next  time.Time // the time before which nothing is compacted
}

// history is what a compactor needs from its member.
type history interface {
	leads() bool
	// revision returns the revision of the newest write to a plain key.
	revision() int64
	// compact reports whether history is compacted up to a revision, even if another member has done it. If not, the
	// next check tries again.
	compact(ctx context.Context, at int64) bool
}

const (
	compactionChecks   = 10 // between two compactions, to keep a period
	compactionEveryMax = time.Hour
	revisionsEvery     = 5 * time.Minute
)

// runCompactor compacts as the configuration of the member says. That may be never.
func (m *Member) runCompactor(ctx context.Context) error {
	period, revisions, err := m.Config.AutoCompaction()
	if err != nil || (period == 0 && revisions == 0) {
		return err
	}
	c := compactor{history: memberHistory{m}, clock: m.Clock, period: period, revisions: revisions}
	c.run(ctx)
	return nil
}

// run compacts again and again until ctx ends.
func (c *compactor) run(ctx context.Context) {
	interval := revisionsEvery
	if c.period > 0 {
		interval = min(c.period, compactionEveryMax) / compactionChecks
	}
	c.next = c.clock.Now().Add(c.period)
	timer := c.clock.NewTimer(interval)
	defer timer.Stop()
	for {
		c.note(int(c.period/interval) + 1)
		select {
		case <-ctx.Done():
			return
		case <-timer.C():
		}
		c.check(ctx)
		timer.Reset(interval)
	}
}

// note records the current revision. It keeps the newest revisions, up to limit.
func (c *compactor) note(limit int) {
	c.noted = append(c.noted, c.history.revision())
	if len(c.noted) > limit {
		c.noted = c.noted[1:]
	}
}

// check compacts if it is time and there is something to compact.
func (c *compactor) check(ctx context.Context) {
	at := c.noted[0]
	if c.period == 0 {
		at = c.history.revision() - c.revisions
	}
	if c.clock.Now().Before(c.next) || at <= 0 || at == c.last || !c.history.leads() {
		return
	}
	if c.history.compact(ctx, at) {
		c.last, c.next = at, c.clock.Now().Add(min(c.period, compactionEveryMax))
	}
}

// memberHistory is the history of a member.
type memberHistory struct{ member *Member }

func (h memberHistory) leads() bool { return h.member.replica.Status().Leads }

func (h memberHistory) revision() (revision int64) {
	h.member.replica.Store().Read(func(v state.View) { revision = v.Revision() })
	return revision
}

func (h memberHistory) compact(ctx context.Context, at int64) bool {
	m := h.member
	// After a compaction, the cluster could never follow the etcd, or tell the writes of its rollback from a client's.
	if store := m.replica.Store(); store.Awaited().Keys || store.GivesKeysBack() {
		return false
	}
	limited, stop := context.WithTimeout(ctx, m.Config.RequestTimeout())
	defer stop()
	result, err := m.replica.Propose(limited, command.Caller{}, &command.Compact{Revision: at})
	if err != nil {
		m.Log.Warn("history was not compacted; okapi tries again later", "revision", at, "error", err)
		return false
	}
	if result.Code == state.OK {
		m.Log.Info("history compacted", "revision", at)
	}
	return result.Code == state.OK || result.Code == state.Compacted
}
