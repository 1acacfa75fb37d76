package vfs_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestMakeFolder: a new folder and its parents survive a power cut. A folder that is there costs nothing.
func TestMakeFolder(t *testing.T) {
	m := vfs.NewMem(1)
	must(t, vfs.MakeFolder(m, "/a/b/c"))
	if info, err := m.Clone(vfs.Survival{}).Stat("/a/b/c"); err != nil || !info.IsDir() {
		t.Errorf("after a power cut: %v, %v", info, err)
	}
	m.SetFaults(vfs.Faults{})
	must(t, vfs.MakeFolder(m, "/a/b"))
	if n := m.Counts().Changes; n != 0 {
		t.Errorf("%d changes for a folder that is there", n)
	}
	for _, kind := range []vfs.OpKind{vfs.OpMkdir, vfs.OpSyncDir} {
		m := vfs.NewMem(1)
		m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == kind {
				return fs.ErrPermission
			}
			return nil
		}})
		if err := vfs.MakeFolder(m, "/a"); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("when %s fails: %v", kind, err)
		}
	}
	m.Crash(vfs.Survival{})
	if err := vfs.MakeFolder(m, "/a/b"); !errors.Is(err, vfs.ErrStopped) {
		t.Errorf("on a disk that cannot be read: %v", err)
	}
}
