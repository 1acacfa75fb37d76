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

// noteDamage has the log dropped up to the entry that a read has found damaged. Later segments stay, because the
// backups may still need them. It returns the error for the reader.
func (e *eraser) noteDamage(err error) error {
	damage, is := errors.AsType[*wal.CorruptError](err)
	if !is || damage.Entry > e.r.store.Applied() { // No snapshot can replace an unapplied entry.
		return err
	}
	if err = describeDamage(damage); e.raiseDamaged(damage.Entry) {
		e.r.opts.Logger.Error(logIsDamaged, "error", err)
	}
	return err
}

const logIsDamaged = "the log cannot be read: okapi replaces it by a snapshot, and the history since the last one may be lost here"

// describeDamage leaves out the advice of a CorruptError, which is for a member that cannot start.
func describeDamage(damage *wal.CorruptError) error {
	return fmt.Errorf("log %s is damaged at offset %d: %s; check the disk", damage.File, damage.Offset, damage.Reason)
}

// raiseDamaged notes damage up to an index, and reports whether none was known.
func (e *eraser) raiseDamaged(index uint64) (isFirst bool) {
	for {
		if known := e.damaged.Load(); e.damaged.CompareAndSwap(known, max(known, index)) {
			return known == 0
		}
	}
}

// replaceDamage does the next step for a damaged log. In the end it checks the segments that are left, because a disk
// that has damaged one may have damaged more.
func (e *eraser) replaceDamage(ctx context.Context) {
	damaged := e.damaged.Load()
	if damaged == 0 || !e.dropSegments(ctx, damaged) {
		return
	}
	err := e.r.opts.Disk.Log.Check(ctx)
	if damage, is := errors.AsType[*wal.CorruptError](err); is {
		e.raiseDamaged(damage.Entry)
		e.r.opts.Logger.Error(logIsDamaged, "error", describeDamage(damage))
	} else if err == nil && e.damaged.CompareAndSwap(damaged, 0) {
		e.r.opts.Logger.Info("the damaged part of the log is replaced by a snapshot", "index", damaged)
	}
}
