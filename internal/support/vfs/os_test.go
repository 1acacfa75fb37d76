package vfs_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestReadOnly: files can be read and not written. A lock that nobody has made is free, and is not made.
func TestReadOnly(t *testing.T) {
	dir, p := t.TempDir(), make([]byte, 3)
	w := create(t, vfs.OS(), dir+"/f")
	write(t, w, []byte("abc"), 0)
	must(t, w.Close())
	f, err := vfs.ReadOnly().Open(dir + "/f")
	must(t, err)
	defer f.Close()
	if _, err := f.ReadAt(p, 0); err != nil || string(p) != "abc" {
		t.Errorf("it reads %q, %v", p, err)
	}
	if _, err := f.WriteAt([]byte("x"), 0); err == nil {
		t.Error("it writes")
	}
	if _, err := vfs.ReadOnly().Create(dir + "/new"); err == nil || vfs.ReadOnly().MkdirAll(dir+"/folder") == nil {
		t.Error("it creates a file or a folder")
	}
	name := filepath.Join(dir, "lock")
	free, err := vfs.ReadOnly().Lock(name)
	must(t, err)
	must(t, free.Close())
	if _, err := vfs.OS().Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the lock was made: %v", err)
	}
	held, err := vfs.OS().Lock(name)
	must(t, err)
	if _, err := vfs.ReadOnly().Lock(name); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("a lock that another one holds: %v", err)
	}
	must(t, held.Close())
	for _, fsys := range []vfs.FS{vfs.OS(), vfs.NewMem(1)} {
		if _, err := fsys.Lock(dir + "/none/lock"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a lock in a missing folder: %v", err)
		}
	}
}
