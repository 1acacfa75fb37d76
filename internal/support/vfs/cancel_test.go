package vfs_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// After done is closed, open files can no longer be read or written. They can still be closed and removed.
func TestUntil(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	fsys, b := vfs.WithCancel(ctx.Done(), vfs.NewMem(1)), []byte{1, 2}
	f, err := fsys.Create("a")
	must(t, err)
	_, err = f.WriteAt(b, 0)
	must(t, err)
	_, err = f.ReadAt(b, 0)
	must(t, err)
	opened, err := fsys.Open("a")
	must(t, err)
	if _, err := fsys.Open("none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	cancel()
	if _, err := opened.ReadAt(b, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("a file that was opened: %v", err)
	}
	_, write := f.WriteAt(b, 0)
	_, read := f.ReadAt(b, 0)
	if !errors.Is(write, context.Canceled) || !errors.Is(read, context.Canceled) {
		t.Errorf("afterwards, a write ends with %v and a read with %v", write, read)
	}
	must(t, f.Close())
	must(t, fsys.Remove("a"))
}
