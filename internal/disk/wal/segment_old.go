package wal

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A member that has forgotten a value must delete all segments that may have it: those with the entries up to some
// index, also with ones that were overwritten. Such a segment is old. The one that is being written cannot be deleted,
// so it is ended first.

// isOldLocked returns whether a segment began before the log knew that an entry is committed. Later segments have only
// entries above it. A lost or damaged segment is old for every index, and so are those before it.
func (l *Log) isOldLocked(s *segment, index uint64) bool {
	return max(s.header.hardState.Commit, s.header.mark.Index) < index || s.header.number <= max(l.lostUpTo, l.damagedUpTo)
}

// Old describes the segments that may have entries up to an index.
type Old struct {
	// Segments is their number. Open says that the segment that is being written is one of them.
	Segments int
	Open     bool
	// Last is the last entry in them, or 0. Release deletes them when a mark covers it, unless they are Open.
	Last uint64
}

// Old returns the segments that may have entries up to an index. Any goroutine can call it.
func (l *Log) Old(index uint64) (old Old) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		if old.Open = l.isOldLocked(s, index); old.Open {
			old.Segments++
		}
	}
	for i := range l.index.extents {
		if x := &l.index.extents[i]; l.isOldLocked(x.segment, index) {
			old.Last = x.last
		}
	}
	return old
}

// RollIfOld begins a new segment if the current one may have entries up to an index. It does nothing until the log has
// synced a commit index or a mark that covers the index, because the new segment would be old too. It belongs to the
// writer. After an error the log is unusable, as after Sync.
func (l *Log) RollIfOld(index uint64) error {
	if l.err != nil {
		return l.err
	}
	l.mu.Lock()
	isOld := l.isOldLocked(l.tail(), index)
	l.mu.Unlock()
	if !isOld || max(l.durable.Commit, l.index.mark.Index) < index {
		return nil
	}
	need := frameBytes(batchHeaderBytes, len(l.group.payload))
	if free, err := vfs.Free(l.fs, l.dir); err == nil && free < 2*(need+l.opts.PrepareBytes) {
		return nil // It can wait, and a failure would end the member.
	}
	err := l.roll(need)
	if l.mayStay(err) {
		return nil
	}
	if err != nil {
		return l.poison(fmt.Errorf("begin log segment: %w", err))
	}
	l.group.changed = true // As in Sync, a batch follows at once, so a segment that stays alone is never empty.
	return l.Sync()
}
