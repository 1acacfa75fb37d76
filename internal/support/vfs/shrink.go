package vfs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// Shrinker is OS, but it frees large removed files in steps, in the background. It is safe for concurrent use.
//
// Idea: ext4 frees a file in one commit of its journal, and every sync on the disk waits for that commit. So Remove
// keeps the file open, and Run cuts it down piece by piece.
//
// Invariants: a file is cut only when its removal is durable, it has no other name, and nobody else has it open. So a
// hard link or a running copy keeps its content. A bind mount of the file itself does not: Linux does not report it. A
// file is freed at once if any of the disks is short of space, because files of that one may wait behind it.
type Shrinker struct {
	osFS
	spareBytes int64
	// removed has the files that wait for Run. If it is full, Remove frees a file at once.
	removed chan *os.File
	// folders has those in which a file has waited. They can be on several disks.
	folders sync.Map
}

// removedFilesMax bounds the files that a Shrinker keeps open.
const removedFilesMax = 32

// NewShrinker returns a Shrinker that takes its time only while each disk has spareBytes free.
func NewShrinker(spareBytes int64) *Shrinker {
	return &Shrinker{spareBytes: spareBytes, removed: make(chan *os.File, removedFilesMax)}
}

// Remove implements Names.
func (s *Shrinker) Remove(name string) error {
	file := s.openLarge(name)
	err := os.Remove(name)
	if file == nil {
		return err
	}
	select {
	case s.removed <- file: // If it was not removed, it still has a name, and stays whole.
	default:
		_ = file.Close()
	}
	return err
}

// openLarge opens a file that is to be freed in steps. It returns nil for any other.
func (s *Shrinker) openLarge(name string) *os.File {
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() <= shrinkBytes || !isExt4(name) || s.isShort(filepath.Dir(name)) {
		return nil
	}
	s.folders.Store(filepath.Dir(name), nil)
	file, _ := os.OpenFile(name, os.O_RDWR, 0)
	return file
}

// isShort reports whether the disk of a folder is short of space. A folder that is gone has no disk.
func (s *Shrinker) isShort(folder string) bool {
	free, err := s.Free(folder)
	return free < s.spareBytes && !errors.Is(err, fs.ErrNotExist)
}

func (s *Shrinker) isAnyShort() bool {
	for folder := range s.folders.Range {
		if s.isShort(folder.(string)) {
			return true
		}
	}
	return false
}

// Run frees removed files. When ctx ends, it frees the rest at once and returns. Do not call Remove after that.
func (s *Shrinker) Run(ctx context.Context) {
	for ctx.Err() == nil || len(s.removed) > 0 {
		select {
		case file := <-s.removed:
			s.free(file, func() bool { return ctx.Err() == nil && !s.isAnyShort() })
		case <-ctx.Done():
		}
	}
}

// free closes a removed file. It cuts the file first, as long as hasTime returns true.
func (s *Shrinker) free(file *os.File, hasTime func() bool) {
	defer file.Close()
	// Without the sync, a power failure could bring back the name with a part of the content.
	if !hasTime() || s.SyncDir(filepath.Dir(file.Name())) != nil || !isLastUse(file) {
		return
	}
	if info, err := file.Stat(); err == nil {
		shrinkWhile(file, info.Size(), hasTime)
	}
}

// shrinkBytes is how much Shrink frees between two syncs.
const shrinkBytes = 8 << 20

// Truncater is a File or an *os.File.
type Truncater interface {
	Truncate(size int64) error
	Sync() error
}

// Shrink frees most of a removed file in steps, before its only user closes it. If the file system freed gigabytes at
// once, syncs of the Raft log would wait for seconds. After an error, closing frees the rest.
func Shrink(file Truncater, size int64) { shrinkWhile(file, size, func() bool { return true }) }

func shrinkWhile(file Truncater, size int64, hasTime func() bool) {
	for size -= shrinkBytes; size > 0 && hasTime() && file.Truncate(size) == nil && file.Sync() == nil; size -= shrinkBytes {
	}
}
