package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// writerJob is an Append for the writer. queued is when the writer got it, if it has entries.
type writerJob struct {
	*consensus.Append
	queued time.Time
}

// handAppends gives appends to the writer, and wakes it if one of them needs an answer.
func (r *Replica) handAppends(appends []*consensus.Append) {
	if len(appends) == 0 {
		return
	}
	wakes := false
	for _, a := range appends {
		job := writerJob{Append: a}
		if len(a.Entries) > 0 {
			job.queued = r.opts.Clock.Now()
		}
		r.writerJobs = append(r.writerJobs, job)
		wakes = wakes || !a.Ended
	}
	if wakes {
		r.appends.put(r.writerJobs...)
	} else {
		r.appends.leave(r.writerJobs...)
	}
	clear(r.writerJobs)
	r.writerJobs = r.writerJobs[:0]
}

// logIdleTime is how long the log must be idle before a commit index is written alone.
const logIdleTime = 100 * time.Millisecond

// runWriter makes appends durable. All that are waiting share one sync.
func (r *Replica) runWriter(ctx context.Context) error {
	var spare []writerJob
	idle := time.NewTimer(logIdleTime)
	defer idle.Stop()
	for {
		isIdle := false
		select {
		case <-ctx.Done():
			return nil
		case <-r.appends.signal:
			idle.Reset(logIdleTime)
		case <-idle.C:
			isIdle = true
			idle.Reset(clock.Aligned(time.Now(), logIdleTime))
		}
		jobs := r.appends.take(spare)
		spare = jobs
		if err := r.write(jobs); err != nil {
			return err
		}
		if err := r.opts.Disk.Log.RollIfOld(max(r.store.HistoryEnd(), r.eraser.surplus.Load())); err != nil {
			return err
		}
		if !isIdle {
			continue
		}
		if err := r.persister.Idle(); err != nil {
			return err
		}
	}
}

// write makes appends durable with one sync, and reports them to the Node.
func (r *Replica) write(jobs []writerJob) error {
	began, sync := r.opts.Clock.Now(), false
	for _, a := range jobs {
		needed, err := r.persister.Write(a.Append)
		if err != nil {
			return err
		}
		sync = sync || needed
	}
	if sync {
		written := r.opts.Clock.Now()
		if err := r.persister.Sync(); err != nil {
			return err
		}
		r.noteSync(jobs, began, written)
	}
	for _, a := range jobs {
		switch {
		case a.Snapshot != nil:
			r.applies.put(applierJob{install: a.Append}) // the applier reports it when the snapshot is installed
		case !a.Ended:
			r.inbox.put(consensus.Appended{Append: a.Append})
		}
	}
	return r.persister.Release()
}

// noteSync measures a sync that has just ended. Its appends were written to the log between began and written.
func (r *Replica) noteSync(jobs []writerJob, began, written time.Time) {
	now, m := r.opts.Clock.Now(), r.opts.Metrics
	m.LogWrite.Observe(written.Sub(began).Seconds())
	m.LogSync.Observe(now.Sub(written).Seconds())
	for _, a := range jobs {
		if len(a.Entries) > 0 {
			m.Durable.Observe(now.Sub(a.queued).Seconds())
		}
	}
}
