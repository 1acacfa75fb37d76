package replica

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// watchedLog lets the eraser remove damage that the archive or the Node finds in the log. The next start would fail on
// it, and the state is still in memory.
type watchedLog struct {
	archive.Log
	r *Replica
}

// Entries implements consensus.LogReader.
func (l watchedLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := l.Log.Entries(lo, hi, maxBytes)
	return entries, l.r.eraser.noteDamage(err)
}

// Scan implements archive.Log.
func (l watchedLog) Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error {
	return l.r.eraser.noteDamage(l.Log.Scan(lo, hi, fn))
}

// noteDamage has the log dropped up to the segment that a read has found damaged. Later segments stay, because the
// backups may still need them. It returns the error for the reader.
func (e *eraser) noteDamage(err error) error {
	damage, is := errors.AsType[*wal.CorruptError](err)
	if !is || damage.Entry > e.r.store.Applied() { // No snapshot can replace an unapplied entry.
		return err
	}
	e.r.opts.Disk.Log.NoteDamage(damage)
	if err = describeDamage(damage); !e.needsCheck.Swap(true) {
		e.r.opts.Logger.Error(logIsDamaged, "error", err)
	}
	return err
}

const logIsDamaged = "the log cannot be read: okapi replaces it by a snapshot, and the history since the last one may be lost here"

// describeDamage leaves out the advice of a CorruptError, which is for a member that cannot start.
func describeDamage(damage *wal.CorruptError) error {
	return fmt.Errorf("log %s is damaged at offset %d: %s; check the disk", damage.File, damage.Offset, damage.Reason)
}

// replaceBadSegments does the next step for lost and damaged segments.
func (e *eraser) replaceBadSegments(ctx context.Context) {
	if e.hasBadSegments() && e.dropSegments(ctx, 0) && e.needsCheck.Load() && e.checkLog(ctx) {
		e.needsCheck.Store(false)
		e.r.opts.Logger.Info("the damaged part of the log is replaced by a snapshot", "index", e.base.Load())
	}
}

// checkLog looks for more damage, and notes it. A disk that has damaged one segment may have damaged more.
func (e *eraser) checkLog(ctx context.Context) (isIntact bool) {
	err := e.r.opts.Disk.Log.Check(ctx)
	if damage, is := errors.AsType[*wal.CorruptError](err); is {
		e.r.opts.Disk.Log.NoteDamage(damage)
		e.r.opts.Logger.Error(logIsDamaged, "error", describeDamage(damage))
	}
	return err == nil
}
