package vfs_test

import (
	"errors"
	"io/fs"
	"math"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Free space shrinks with every byte that is written. Removing a file gives its space back.
func TestFree(t *testing.T) {
	m := vfs.NewMem(1)
	free := func() int64 {
		t.Helper()
		bytes, err := vfs.Free(m, "/")
		if err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	if got := free(); got != math.MaxInt64 {
		t.Errorf("free without a bound: %d", got)
	}
	m.SetFaults(vfs.Faults{LimitBytes: 1000})
	must(t, m.WriteFile("a", make([]byte, 600)))
	if got := free(); got != 400 || m.Counts().UsedBytes != 600 {
		t.Errorf("free %d, used %d, want 400 and 600", got, m.Counts().UsedBytes)
	}
	m.SetFaults(vfs.Faults{LimitBytes: 500})
	if got := free(); got != 0 {
		t.Errorf("free below what is used: %d, want 0", got)
	}
	must(t, m.Remove("a"))
	if got := free(); got != 500 {
		t.Errorf("free after the file is gone: %d, want 500", got)
	}
	must(t, m.WriteFile("a", make([]byte, 300)))
	must(t, m.WriteFile("a", make([]byte, 100)))
	must(t, m.WriteFile("b", make([]byte, 50)))
	must(t, m.Rename("b", "a"))
	if got := free(); got != 450 {
		t.Errorf("free after files were replaced: %d, want 450", got)
	}
	for _, fsys := range []vfs.FS{m, vfs.OS()} {
		if _, err := vfs.Free(fsys, "/does/not/exist"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("free of a folder that is not there: %v", err)
		}
	}
	if bytes, err := vfs.Free(vfs.OS(), t.TempDir()); err != nil || bytes < 0 {
		t.Errorf("free of the system: %d, %v", bytes, err)
	}
}

// TestDiskBytes: a folder that does not exist is on no disk.
func TestDiskBytes(t *testing.T) {
	dir := t.TempDir()
	if _, err := vfs.Free(vfs.OS(), dir); err != nil {
		t.Skip(err)
	}
	if there, gone := vfs.DiskBytes(dir), vfs.DiskBytes(dir+"/none"); there < 1<<20 || gone != 0 {
		t.Errorf("the disk has %d bytes, and that of a folder that does not exist has %d", there, gone)
	}
}

// Only writes through WithReserve respect the reserve.
func TestLeaveFree(t *testing.T) {
	m := vfs.NewMem(1)
	m.SetFaults(vfs.Faults{LimitBytes: 1000})
	reserved := vfs.WithReserve(m, 300)
	f, err := reserved.Create("a")
	must(t, err)
	if n, err := f.WriteAt(make([]byte, 700), 0); n != 700 || err != nil {
		t.Errorf("write of all but what is to be left: %d, %v", n, err)
	}
	if n, err := f.WriteAt([]byte{1}, 700); n != 0 || !vfs.IsNoSpace(err) {
		t.Errorf("write of one byte more: %d, %v", n, err)
	}
	reopened, err := reserved.Open("a")
	must(t, err)
	if _, err := reopened.WriteAt([]byte{1}, 700); !vfs.IsNoSpace(err) {
		t.Errorf("write after open: %v", err)
	}
	must(t, m.WriteFile("b", make([]byte, 300)))
	if _, err := reserved.Open("none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("open of a missing file: %v", err)
	}
	m.SetFaults(vfs.Faults{})
	unknown := vfs.WithReserve(struct{ vfs.FS }{m}, 300) // It does not know its free space.
	write(t, create(t, unknown, "c"), []byte{1}, 0)
}
