package replica

import (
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
	// Later segments stay, because the backups may still need them. No snapshot can replace an unapplied entry.
	if damage, is := errors.AsType[*wal.CorruptError](err); is && damage.Entry <= l.r.store.Applied() {
		return nil, l.replaceUpTo(damage.Entry, damage)
	}
	return entries, err
}

// Scan implements archive.Log.
func (l watchedLog) Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error {
	err := l.Log.Scan(lo, hi, fn)
	if damage, is := errors.AsType[*wal.CorruptError](err); is {
		return l.replaceUpTo(hi-1, damage)
	}
	return err
}

// replaceUpTo has the eraser drop the log up to an index. It returns the error for the reader.
func (l watchedLog) replaceUpTo(index uint64, damage *wal.CorruptError) error {
	err := fmt.Errorf("log %s is damaged at offset %d: %s; check the disk", damage.File, damage.Offset, damage.Reason)
	if l.r.eraser.raiseDamaged(index) {
		l.r.opts.Logger.Error("the log cannot be read: okapi replaces it by a snapshot, and the history since the last one may be lost here", "error", err)
	}
	return err
}
