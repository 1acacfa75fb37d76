package vfs

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

const largeBytes = 3*shrinkBytes + 1

func checked[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// largeFile returns a new sparse file.
func largeFile(t *testing.T) *os.File {
	t.Helper()
	file := checked(os.Create(filepath.Join(t.TempDir(), "segment")))
	t.Cleanup(func() { _ = file.Close() })
	checked(file.WriteAt([]byte{1}, largeBytes-1))
	return file
}

// sizesWhileFreed frees a file, and returns the sizes that it had. There is time for that many steps.
func sizesWhileFreed(file *os.File, steps int) (sizes []int64) {
	NewShrinker(0).free(file, func() bool {
		sizes = slices.Compact(append(sizes, checked(file.Stat()).Size()))
		return len(sizes) <= steps
	})
	return sizes
}

func TestRemovedFileIsFreedInSteps(t *testing.T) {
	all := []int64{largeBytes, largeBytes - shrinkBytes, largeBytes - 2*shrinkBytes}
	for steps := range all {
		file := largeFile(t)
		checked(0, os.Remove(file.Name()))
		if got := sizesWhileFreed(file, steps); !slices.Equal(got, all[:steps+1]) {
			t.Errorf("with time for %d steps, the sizes are %v, want %v", steps, got, all[:steps+1])
		}
		if err := file.Close(); !errors.Is(err, fs.ErrClosed) {
			t.Errorf("with time for %d steps, the file stays open", steps)
		}
	}
}

func TestFileInUseIsNotCut(t *testing.T) {
	for use, begin := range map[string]func(t *testing.T, name string){
		"a hard link": func(_ *testing.T, name string) {
			checked(0, errors.Join(os.Link(name, name+".backup"), os.Remove(name)))
		},
		"a reader": func(t *testing.T, name string) {
			reader := checked(os.Open(name))
			t.Cleanup(func() { _ = reader.Close() })
			checked(0, os.Remove(name))
		},
		"a removal that is not durable": func(_ *testing.T, name string) { checked(0, os.RemoveAll(filepath.Dir(name))) },
		"a failed removal":              func(*testing.T, string) {},
	} {
		file := largeFile(t)
		begin(t, file.Name())
		if got := sizesWhileFreed(file, math.MaxInt); len(got) > 1 {
			t.Errorf("a file with %s is cut to %v", use, got)
		}
	}
}

// removeLarge has a Shrinker remove a new large file, and returns whether that is on ext4.
func removeLarge(t *testing.T, s *Shrinker) bool {
	t.Helper()
	file := largeFile(t)
	checked(0, errors.Join(file.Close(), s.Remove(file.Name())))
	if err := s.Remove(file.Name()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the second removal returns %v, want ErrNotExist", err)
	}
	return isExt4(filepath.Dir(file.Name()))
}

// /proc stands for a second disk, because it has no free space.
func TestShrinkerWatchesAllDisks(t *testing.T) {
	s := NewShrinker(1)
	isTracked := removeLarge(t, s)
	s.folders.Store(filepath.Join(t.TempDir(), "gone"), nil)
	if s.isAnyShort() {
		t.Error("a disk with space, or a folder that is gone, counts as short")
	}
	if s.spareBytes = math.MaxInt64; s.isAnyShort() != isTracked {
		t.Error("the disk of a waiting file is not watched")
	}
	s.spareBytes = 1
	if s.folders.Store("/proc", nil); !s.isAnyShort() {
		t.Error("a full second disk is missed")
	}
}

func TestShrinkerHoldsLittleSpace(t *testing.T) {
	tight := NewShrinker(math.MaxInt64)
	if removeLarge(t, tight); len(tight.removed) > 0 {
		t.Error("a file stays open on a disk that is short of space")
	}
	s, want := NewShrinker(0), 0
	for range removedFilesMax + 1 {
		if removeLarge(t, s) {
			want = removedFilesMax
		}
	}
	if len(s.removed) != want {
		t.Errorf("%d files wait, want %d", len(s.removed), want)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if s.Run(ended); len(s.removed) > 0 {
		t.Errorf("%d files stay open after the end", len(s.removed))
	}
}
