package wal

import (
	"errors"
	"io"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Another program can delete, move, replace or empty a segment of an open log. Writes still succeed, because the file
// is open, but the next Open would lack it. Such a segment is lost. It counts as old for every index, and so do those
// before it: the owner ends them, and covers them with a snapshot.
//
// The log does not write the file again under its name. An operator who puts the moved file back would then overwrite
// later entries.

// FindLost checks which segments are lost. One that is back in its place no longer is. It returns the path of a newly
// lost one, or "". Any goroutine can call it.
func (l *Log) FindLost() (name string) {
	l.mu.Lock()
	segments, known := slices.Clone(l.segments), l.lostUpTo
	l.mu.Unlock()
	var lost []*segment
	for _, s := range segments {
		if isThere, err := s.isInPlace(l.fs); !isThere && (err == nil || s.header.number <= known) {
			lost = append(lost, s)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lostUpTo = 0
	for _, s := range lost {
		if s.released { // Release has deleted it meanwhile.
			continue
		}
		if l.lostUpTo, l.hadLost = s.header.number, true; l.lostUpTo > known {
			name = s.path
		}
	}
	return name
}

// isInPlace reports whether the segment is at its path, and was not emptied. A write to an emptied file gives it its
// size back, so only its first bytes tell.
func (s *segment) isInPlace(fsys vfs.FS) (bool, error) {
	if isThere, err := vfs.IsAt(fsys, s.path, s.file); !isThere {
		return false, err
	}
	var magic [len(segmentMagic)]byte
	if _, err := s.file.ReadAt(magic[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return string(magic[:]) == segmentMagic, nil
}

// RemoveStrays deletes lost segments that were put back after the log had dropped them. They take space, and may have
// a forgotten value. Any goroutine can call it.
func (l *Log) RemoveStrays() {
	l.mu.Lock()
	hadLost, segments := l.hadLost, slices.Clone(l.segments)
	l.mu.Unlock()
	if !hadLost || len(segments) == 0 {
		return
	}
	names, _ := l.fs.ReadDir(l.dir) // The next call tries again, also after the other errors.
	for _, name := range names {
		if number, is := parseSegmentName(name); is && number < segments[0].header.number {
			s, err := openSegment(l.fs, l.dir, number, l.id)
			if s != nil && errors.Join(err, s.file.Close()) == nil {
				_ = l.fs.Remove(s.path)
			}
		}
	}
}

// HasBad reports whether the log still needs a lost or damaged segment. Any goroutine can call it.
func (l *Log) HasBad() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments) > 0 && l.isOldLocked(l.segments[0], 0)
}

// DropBad drops the lost and damaged segments before Close, if there is space. The snapshot of the mark must be
// durable. The entries behind it are written again, if they fit one batch: a crash between two would cut the log.
func (l *Log) DropBad(m Mark) error {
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
	for deleted := true; deleted && l.HasBad(); {
		var err error
		if deleted, err = l.Release(m.Index); err != nil {
			return err
		}
	}
	return nil
}

// rewriteEnd appends the entries behind the mark once more.
func (l *Log) rewriteEnd() error {
	entries, err := l.Entries(l.index.mark.Index+1, l.index.last+1, BatchBytesMax/4)
	if err != nil || uint64(len(entries)) < l.index.last-l.index.mark.Index {
		return err
	}
	need := 2 * l.opts.PrepareBytes
	for _, e := range entries {
		need += 6 * int64(entrySizeBytes(e.GetData())) // with the space that is prepared behind a batch
	}
	if free, err := vfs.Free(l.fs, l.dir); err == nil && free < need {
		return nil // A full disk would prevent the next start too.
	}
	if err := l.Append(l.durable, entries); err != nil {
		return err
	}
	return l.Sync()
}

// skipLostSeal goes past the seal of segment i, if the segment lacks nothing else, and reports whether it did. That is
// a copy that was put back: the log has sealed the lost original. The header of the next segment proves it.
func (r *recovery) skipLostSeal(i int) bool {
	if i == len(r.segments)-1 {
		return false
	}
	next, seal := r.segments[i+1], sealAt(r.end, r.hardState)
	if next.header.firstSequence != seal.sequence+1 || next.header.previousCRC != seal.crc {
		return false
	}
	// After an error, checkTail reads the same, and reports it. It also deletes a next segment that a crash left empty.
	tail, errTail := scanTail(r.segments[i], r.end.offset, r.end.preparedBytes, r.end.sequence)
	first, errNext := scanTail(next, blockBytes, 2*blockBytes, next.header.firstSequence)
	if errTail != nil || errNext != nil || tail.end != 0 || first.header == nil {
		return false
	}
	r.end.sequence, r.end.crc = seal.sequence+1, seal.crc
	return true
}
