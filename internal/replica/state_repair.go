package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// ErrReload ends a member whose state was wrong, when it has the state of another member in a snapshot on its disk.
// Start it again on the same directory.
var ErrReload = errors.New("this member restarts with the data of another member")

// stateGuard acts on the comparisons of the Node.
type stateGuard struct {
	r        *Replica
	wrong    chan struct{} // closed when the state of this member has turned out to be wrong
	judged   chan struct{} // closed when a majority has said whether it is
	isJudged sync.Once
}

func newStateGuard(r *Replica) *stateGuard {
	return &stateGuard{r: r, wrong: make(chan struct{}), judged: make(chan struct{})}
}

// compared acts on a new comparison of the Node. The loop calls it.
func (t *stateGuard) compared(was, now *consensus.Comparison) {
	t.r.opts.Metrics.Compared(now.Verdict.String())
	log := t.r.opts.Logger.With("index", now.Index, "digest", fmt.Sprintf("%x", now.Digest))
	switch now.Verdict {
	case consensus.Alike:
		if was.Verdict == consensus.Divided {
			log.Info("the data of the members agree again")
		}
	case consensus.Outvoted:
		log.Error("the data of this member differ from those of the majority: it stops serving clients", "majority", t.r.Names.list(now.With))
		close(t.wrong)
		t.r.halt()
	case consensus.Divided:
		log.Error("the data of the members differ, and no majority agrees: if this goes on, okapi raises the CORRUPT alarm and refuses writes",
			"members", t.r.Names.list(now.With))
	}
	if now.Verdict != consensus.Undecided {
		t.isJudged.Do(func() { close(t.judged) })
	}
}

// isWrong tells whether the state of this member has turned out to be wrong.
func (t *stateGuard) isWrong() bool {
	select {
	case <-t.wrong:
		return true
	default:
		return false
	}
}

// await waits until a majority has confirmed the state of this member, and returns whether it may serve. The others may
// be unable to answer, because they are down or run an older program. So it waits for an election timeout at most.
func (t *stateGuard) await(ctx context.Context) bool {
	timeout := t.r.opts.Clock.NewTimer(time.Duration(t.r.opts.TickMS*int64(t.r.opts.ElectionTicks)) * time.Millisecond)
	defer timeout.Stop()
	select {
	case <-t.judged:
	case <-timeout.C():
	case <-ctx.Done():
		return false
	}
	return !t.isWrong()
}

// run waits until this member's state turns out to be wrong, and then asks another member for its state. The snapshot
// ends this run; see snapshotter.receive.
func (t *stateGuard) run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-t.wrong:
	}
	if reason := t.r.opts.GivenUp(); reason != "" {
		t.r.opts.Logger.Error("this member still votes, but serves no clients: check its memory, its disk and its program, then restart it", "reason", reason)
		return nil
	}
	t.r.snapshots.stop()
	index, _ := t.r.store.Digest() // no snapshot of this member is newer, or will be
	t.r.inbox.put(consensus.RepairState{Index: index})
	return nil
}

// forgetWrong removes all snapshots but the newest one, which another member has sent. If it fails, they do no harm:
// the next start takes the newest one, and compares.
func (t *stateGuard) forgetWrong() {
	if err := snapshot.Purge(t.r.opts.Disk.FS, t.r.opts.Disk.SnapshotDir(), ^uint64(0), 1); err != nil {
		t.r.opts.Logger.Warn("old snapshots with wrong data could not be removed", "error", err)
	}
}
