package replica

import (
	"context"
	"errors"
	"math"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// eraser removes the files that may have a forgotten value (docs/adr/0026).
//
// # Idea
//
// The state has the index of the last Forget: see state.HistoryEnd. The eraser compares the files with this index
// several times a second, and does the first of these steps that is left:
//
//  1. It waits until the writer has ended the open segment of the log: see wal.Log.RollIfOld.
//  2. It writes a snapshot that covers all old segments. The archive removes all its parts, and adds none.
//  3. It lets the log drop the old segments, also if a member that lags could use them.
//  4. It removes the old snapshots.
//
// It stores nothing about its progress. So a member that was down, that has crashed between two steps, or that has
// installed a snapshot does the same as one that has applied the command.
//
// # Invariants
//
//   - A file is removed only when a durable snapshot has all that a start needs from it.
//   - An old snapshot is removed only when the Node knows a newer one, and does not offer it to other members any more.
type eraser struct {
	r *Replica
	// due is buffered: the snapshotter is to do a step.
	due chan struct{}
	// base is the index of the last snapshot that was written here, or else of that from the start. The archive goes on
	// from it, or from a later one.
	base atomic.Uint64
	// erased is the end of the history for which no file is left.
	erased atomic.Uint64
	// needsCheck says that a read has found damage in the log. Steps 1 to 3 remove that too, and a check follows.
	needsCheck atomic.Bool
	// surplus is an index up to which the diskMonitor wants to drop the log, or 0. It needs steps 1 and 2.
	surplus atomic.Uint64
	// busy says that files were found, and failed that one could not be removed. They belong to the snapshotter.
	busy, failed bool
}

func newEraser(r *Replica) *eraser {
	e := &eraser{r: r, due: make(chan struct{}, 1)}
	e.base.Store(r.opts.Disk.Boot.SnapshotIndex)
	return e
}

// IsErasing reports whether this member may still have files with a value that the cluster has forgotten.
func (r *Replica) IsErasing() bool { return r.eraser.erased.Load() < r.store.HistoryEnd() }

// HasDamagedLog reports whether a start would fail on a damaged or deleted file that this member has yet to replace.
func (r *Replica) HasDamagedLog() bool {
	return r.eraser.hasBadSegments() || r.lacksSnapshot.Load() || r.lacksOther.Load()
}

// hasBadSegments reports whether the log has a damaged or lost segment.
func (e *eraser) hasBadSegments() bool { return e.needsCheck.Load() || e.r.opts.Disk.Log.HasBad() }

// archiveIsOld reports whether the archive, or the log that it gets next, may have a forgotten value.
func (e *eraser) archiveIsOld() bool {
	end, base := e.r.store.HistoryEnd(), e.base.Load()
	first := e.r.archive.First()
	return base < end || first != 0 && first < end
}

// maybeBegin asks the snapshotter for a step, if one may be left.
func (e *eraser) maybeBegin() {
	if !e.r.IsErasing() && !e.hasBadSegments() && e.surplus.Load() == 0 {
		return
	}
	wait.Signal(e.due)
}

// step does the next step. Only the snapshotter calls it.
func (e *eraser) step(ctx context.Context) {
	e.replaceBadSegments(ctx)
	if surplus := e.surplus.Load(); surplus != 0 && e.coverSegments(ctx, surplus) {
		e.surplus.Store(0)
	}
	switch end := e.r.store.HistoryEnd(); {
	case !e.r.IsErasing():
	case e.dropSegments(ctx, end):
		e.finish(ctx, end)
	default:
		e.busy = true
	}
}

// dropSegments does the next of steps 1 to 3 for the log up to an index. It returns true if none is left.
func (e *eraser) dropSegments(ctx context.Context, end uint64) (isDone bool) {
	if !e.coverSegments(ctx, end) {
		return false
	}
	old := e.r.opts.Disk.Log.Old(end)
	if old.Segments > 0 {
		e.r.inbox.put(consensus.DropLog{Index: max(end, old.Last)})
	}
	return old.Segments == 0
}

// coverSegments is dropSegments for steps 1 and 2.
func (e *eraser) coverSegments(ctx context.Context, end uint64) (isDone bool) {
	r := e.r
	old := r.opts.Disk.Log.Old(end)
	switch needed := max(end, old.Last); {
	case old.Open:
	case e.base.Load() >= needed:
		return true
	case r.store.Applied() >= needed && r.monotonicMS() >= r.snapshots.retryAt.Load():
		r.snapshots.write(ctx)
	}
	return false
}

// finish removes the snapshots before the end of the history, and what is left of their archive.
func (e *eraser) finish(ctx context.Context, end uint64) {
	disk, log := e.r.opts.Disk, e.r.opts.Logger
	e.r.snapshots.writing.Lock() // A backup may write a snapshot, and its part.
	defer e.r.snapshots.writing.Unlock()
	if !e.r.snapshots.storing.TryLock() { // A snapshot that is being received may have the value.
		return
	}
	defer e.r.snapshots.storing.Unlock()
	if e.archiveIsOld() { // The member has ended right after the snapshot, and the archive has not heard of it.
		e.r.archive.Clear()
	}
	isNew := func(index uint64) bool { return index >= end }
	if err := errors.Join(e.r.archive.RemoveStrays(ctx), snapshot.PurgeExcept(disk.FS, disk.SnapshotDir(), math.MaxUint64, 1, isNew)); err != nil {
		if !e.failed {
			log.Error("files with forgotten values cannot be removed: check the disk; okapi tries again", "error", err)
		}
		e.failed = true
		return
	}
	if e.busy || e.failed {
		log.Info("files with forgotten values removed", "index", end)
	}
	e.busy, e.failed = false, false
	e.erased.Store(end)
}
