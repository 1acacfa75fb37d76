package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// applierJob is an Apply, or an Append whose snapshot is to be installed.
type applierJob struct {
	apply   *consensus.Apply
	install *consensus.Append
}

const (
	// The applier is idle when it has had nothing to do for idleTicks. One tick is not enough: after a pause of the
	// whole process, the first one comes at once.
	idleTick  = 200 * time.Millisecond
	idleTicks = 5
	// idleEntries is how much history is freed in an idle tick: as much as after a job with that many entries.
	idleEntries = 64
)

// runApplier applies committed entries and installs snapshots.
func (r *Replica) runApplier(ctx context.Context) error {
	var spare []applierJob
	tick, idle := time.NewTimer(idleTick), 0
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			tick.Reset(clock.Aligned(time.Now(), idleTick))
			r.applier.Reclaim(idleEntries)
			r.eraser.maybeBegin()
			r.maybeIndex()
			r.snapshots.maybeBeginByAge()
			if idle++; idle >= idleTicks {
				r.snapshots.maybeBegin(whenIdle)
			}
			continue
		case <-r.applies.signal:
			idle = 0
		}
		jobs := r.applies.take(spare)
		spare = jobs
		for _, job := range jobs {
			if job.install != nil {
				in, err := r.snapshots.install(ctx, job.install)
				if err != nil {
					return err
				}
				r.inbox.put(in)
				continue
			}
			if err := r.applyJob(job.apply); err != nil {
				return err
			}
		}
		clear(jobs) // Finished jobs would keep the whole tail of the log in memory.
	}
}

func (r *Replica) applyJob(job *consensus.Apply) error {
	done, err := r.applier.Apply(job)
	if err != nil {
		return err
	}
	r.applier.Counts.AddTo(r.opts.Metrics)
	r.applyWait.advance(job.Entries[len(job.Entries)-1].GetIndex())
	r.inbox.put(done)
	if r.applier.Counts.Compactions > 0 {
		r.snapshots.hashDue()
	}
	r.applier.Reclaim(len(job.Entries))
	r.snapshots.maybeBegin(whenBusy)
	return nil
}
