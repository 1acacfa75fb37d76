package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Another program can delete or replace a segment of an open log. Writes still succeed, because the file is open, but
// its content is lost when it is closed. Until then, the log can copy it back.

// Missing returns the path of the newest segment that another program has deleted, moved or replaced, or "". Any
// goroutine can call it.
func (l *Log) Missing() string {
	if s := l.newestMissing(); s != nil {
		return s.path
	}
	return ""
}

func (l *Log) newestMissing() *segment {
	segments := func() []*segment {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.Clone(l.segments)
	}
	for _, s := range slices.Backward(segments()) {
		if isThere, err := vfs.IsAt(l.fs, s.path, s.file); err == nil && !isThere && slices.Contains(segments(), s) {
			return s
		}
	}
	return nil
}

// RestoreMissing writes the newest missing segment again, and returns whether there was one. Others may still be
// missing: it copies only one, because writes have to wait. It needs free space for that segment, until the copy is
// done. If the copy fails, the log stays usable.
func (l *Log) RestoreMissing() (restored bool, err error) {
	old := l.newestMissing()
	if old == nil || l.err != nil {
		return false, l.err
	}
	if err = l.copyBack(old); err == nil {
		err = l.setAside(old.path)
	}
	if err != nil {
		return false, fmt.Errorf("restore log segment: %w", err)
	}
	// Once the copy has its name, it must get the next batch. Open would take an outdated copy for the whole log.
	if err := l.adopt(old); err != nil {
		return false, l.poison(fmt.Errorf("restore log segment: %w", err))
	}
	return true, nil
}

// copyBack makes a durable copy of a segment under its temporary name.
func (l *Log) copyBack(s *segment) error {
	size, err := s.file.Size()
	if err != nil {
		return err
	}
	if free, err := vfs.Free(l.fs, l.dir); err == nil && free < size+2*l.opts.PrepareBytes {
		return fmt.Errorf("%s needs %d bytes: %w", s.path, size, vfs.ErrNoSpace)
	}
	file, err := l.fs.Create(s.path + temporarySuffix)
	if err != nil {
		return err
	}
	if _, err = io.CopyN(&vfs.Appender{File: file}, io.NewSectionReader(s.file, 0, size), size); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		_ = l.fs.Remove(s.path + temporarySuffix) // Open removes it too.
	}
	return err
}

// setAside renames a file that has taken the place of a segment, if there is one. It may be an operator's only copy.
func (l *Log) setAside(name string) error {
	for n := 1; ; n++ {
		aside := fmt.Sprint(name, ".replaced-", n)
		if _, err := l.fs.Stat(aside); err == nil {
			continue
		}
		if err := l.fs.Rename(name, aside); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
}

// adopt puts the copy of a segment in its place. Reads that have begun end on the old file.
func (l *Log) adopt(old *segment) error {
	if err := l.fs.Rename(old.path+temporarySuffix, old.path); err != nil {
		return err
	}
	if err := l.fs.SyncDir(l.dir); err != nil {
		return err
	}
	file, err := l.fs.Open(old.path)
	if err != nil {
		return err
	}
	s := &segment{path: old.path, file: file, seeder: old.seeder, header: old.header}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments[slices.Index(l.segments, old)] = s
	for i := range l.index.extents {
		if x := &l.index.extents[i]; x.segment == old {
			x.segment = s
		}
	}
	return old.releaseLocked()
}
