package wal

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Another program can delete, move or replace a segment of an open log. Reads and writes still succeed, because the
// file is open, but the next Open would lack it. Such a segment is lost. It counts as old for every index, and so do
// those before it: the owner ends them, and covers them with a snapshot.
//
// The log does not write the file again under its name. An operator who puts the moved file back would then overwrite
// later entries.

// FindLost looks for segments that are newly lost. It returns the path of the newest one, or "". Any goroutine can call
// it.
func (l *Log) FindLost() string {
	l.mu.Lock()
	segments, known := slices.Clone(l.segments), l.lostUpTo
	l.mu.Unlock()
	for _, s := range slices.Backward(segments) {
		if isThere, err := vfs.IsAt(l.fs, s.path, s.file); s.header.number > known && err == nil && !isThere && l.markLost(s) {
			return s.path
		}
	}
	return ""
}

// markLost returns false if Release has deleted the segment meanwhile.
func (l *Log) markLost(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !s.released {
		l.lostUpTo = max(l.lostUpTo, s.header.number)
	}
	return !s.released
}

// HasLost reports whether the log still needs a lost segment. Any goroutine can call it.
func (l *Log) HasLost() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments) > 0 && l.segments[0].header.number <= l.lostUpTo
}

// DropLost drops the lost segments before Close, if there is space. The snapshot of the mark must be durable. The
// entries behind it are written again, if they fit one batch: a crash between two would cut the log.
func (l *Log) DropLost(m Mark) error {
	if err := l.RollIfOld(0); err != nil || l.Old(0).Open {
		return err
	}
	if err := l.Mark(m); err != nil {
		return err
	}
	if err := l.Sync(); err != nil {
		return err
	}
	if err := l.rewriteEnd(); err != nil {
		return err
	}
	for deleted := true; deleted && l.HasLost(); {
		var err error
		if deleted, err = l.Release(m.Index); err != nil {
			return err
		}
	}
	return nil
}

// rewriteEnd appends the entries behind the mark once more.
func (l *Log) rewriteEnd() error {
	entries, err := l.Entries(l.index.mark.Index+1, l.index.last+1, uint64(l.opts.SegmentBytes/4))
	if err != nil || uint64(len(entries)) < l.index.last-l.index.mark.Index {
		return err
	}
	if err := l.Append(l.durable, entries); err != nil {
		return err
	}
	return l.Sync()
}
