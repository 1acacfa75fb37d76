package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Release deletes the oldest segment if the durable mark covers its entries and all of them are at or below index. It
// returns whether it deleted one; there may be more to delete. The segment that is being written always stays.
//
// It deletes only one segment, because that can take a disk as long as many writes, which have to wait. Afterwards
// Entries returns raft.ErrCompacted for the deleted entries, but calls that already run finish. After an error the log
// is unusable, as after Sync.
func (l *Log) Release(index uint64) (deleted bool, err error) {
	if l.err != nil {
		return false, l.err
	}
	// The header of the next segment repeats the hard state and the mark, so only the entries matter.
	if len(l.segments) < 2 || l.index.needs(l.segments[0], min(index, l.index.mark.Index)) {
		return false, nil
	}
	if err := l.deleteOldest(); err != nil {
		return false, l.poison(fmt.Errorf("release log segment: %w", err))
	}
	return true, nil
}

// deleteOldest removes one file and syncs the folder. If a crash could undo only some deletions, a segment in the
// middle would be missing, and that would look like damage.
func (l *Log) deleteOldest() error {
	oldest := l.segments[0]
	isThere, unknown := vfs.IsAt(l.fs, oldest.path, oldest.file)
	l.mu.Lock()
	l.segments = l.segments[1:]
	l.index.forget(oldest)
	err := oldest.releaseLocked()
	l.mu.Unlock()
	if err != nil || !isThere && unknown == nil { // Another file with its name is not the log's to delete.
		return err
	}
	if err := l.fs.Remove(oldest.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.fs.SyncDir(l.dir)
}

// Usage says how many bytes of its files a log can free. That includes entries that were overwritten.
type Usage struct {
	// Mark is the entry of the newest snapshot that the log knows.
	Mark uint64
	// Covered is what Release can free now. Rest also needs a new segment and a new snapshot.
	Covered, Rest int64
}

// Usage measures the files. Any goroutine can call it.
func (l *Log) Usage() (u Usage) {
	l.mu.Lock()
	segments, covered := slices.Clone(l.segments), len(l.segments)-1
	u.Mark = l.index.mark.Index
	if i := slices.IndexFunc(l.index.extents, func(x extent) bool { return x.last > u.Mark }); i >= 0 {
		covered = slices.Index(segments, l.index.extents[i].segment)
	}
	l.mu.Unlock()
	for i, s := range segments {
		switch file, err := l.fs.Stat(s.path); {
		case err != nil: // It has just been released.
		case i < covered:
			u.Covered += file.Size()
		default:
			u.Rest += file.Size()
		}
	}
	u.Rest = max(u.Rest-2*l.opts.PrepareBytes, 0) // the new segment
	return u
}

// BytesAfter returns how much of the disk the batches after an entry take. Each takes whole blocks, so this can be
// fifty times the size of their entries. Any goroutine can call it.
func (l *Log) BytesAfter(index uint64) (bytes uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var last extent
	for _, x := range l.index.extents {
		switch {
		case x.last <= index:
		case x.segment == last.segment: // Batches without entries may be in between.
			bytes += uint64(x.batchOffset + x.batchBytes - last.batchOffset - last.batchBytes)
		default:
			bytes += uint64(x.batchBytes)
		}
		last = x
	}
	return bytes
}
