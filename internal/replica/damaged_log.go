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
	if err != nil && lo <= l.r.store.Applied() { // No snapshot can replace later entries, so the member stops.
		err = l.noteDamage(hi, err)
	}
	return entries, err
}

// Scan implements archive.Log.
func (l watchedLog) Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error {
	return l.noteDamage(hi, l.Log.Scan(lo, hi, fn))
}

// noteDamage takes the error of a read of entries before hi, and returns the error for the reader.
func (l watchedLog) noteDamage(hi uint64, err error) error {
	damage, is := errors.AsType[*wal.CorruptError](err)
	if !is {
		return err
	}
	err = fmt.Errorf("log %s is damaged at offset %d: %s; check the disk", damage.File, damage.Offset, damage.Reason)
	if l.r.eraser.damaged.CompareAndSwap(0, hi-1) {
		l.r.opts.Logger.Error("the log cannot be read: okapi replaces it by a snapshot, and the history since the last one is lost here", "error", err)
	}
	return err
}
