package vfs_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestScratchCopy: changes of the copied folder leave the original as it is. Everything else is changed directly.
func TestScratchCopy(t *testing.T) {
	m := vfs.NewMem(1)
	must(t, m.MkdirAll("data/sub"))
	must(t, m.MkdirAll("database"))
	for _, name := range []string{"data/a", "data/b", "data/sub/c", "database/a"} {
		must(t, m.WriteFile(name, []byte("old "+name)))
	}
	want, _ := tree(t, m, "data")
	scratch := vfs.ScratchCopy(m, "data/")
	copied, _ := tree(t, scratch, "data")
	if diff := cmp.Diff(map[string]string{"data/a": want["data/a"], "data/b": want["data/b"]}, copied); diff != "" {
		t.Errorf("the copy (-want +got):\n%s", diff)
	}
	for _, folder := range []string{"data", "database"} {
		f := create(t, scratch, folder+"/n")
		write(t, f, []byte("new"), 0)
		must(t, f.Close())
		must(t, scratch.Rename(folder+"/n", folder+"/m"))
		must(t, scratch.Remove(folder+"/a"))
		must(t, scratch.MkdirAll(folder+"/e"))
		must(t, scratch.SyncDir(folder))
		lock, err := scratch.Lock(folder + "/lock")
		must(t, err)
		must(t, lock.Close())
	}
	if got, _ := tree(t, m, "data"); !cmp.Equal(want, got) {
		t.Errorf("the original has changed (-want +got):\n%s", cmp.Diff(want, got))
	}
	for folder, all := range map[string][]string{"data": {"b", "e", "lock", "m"}, "database": {"e", "lock", "m"}} {
		if got, err := scratch.ReadDir(folder); err != nil || !cmp.Equal(all, got) {
			t.Errorf("%s has %q, %v, want %q", folder, got, err, all)
		}
	}
	if got := string(content(t, m, "database/m")); got != "new" {
		t.Errorf("a file beside the folder has %q", got)
	}
}

// TestScratchCopyOfNothing: a missing folder is missing in the copy too, and can be made there. If the folder cannot be
// read, every use of it fails.
func TestScratchCopyOfNothing(t *testing.T) {
	m, _ := disk(t)
	scratch := vfs.ScratchCopy(m, "d/none")
	if _, err := scratch.ReadDir("d/none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing folder: %v", err)
	}
	must(t, scratch.MkdirAll("d/none"))
	must(t, create(t, scratch, "d/none/f").Close())
	if got := m.Files(); len(got) != 1 {
		t.Errorf("the original has %q", got)
	}
	for _, kind := range []vfs.OpKind{vfs.OpOpen, vfs.OpRead} {
		m, _ := disk(t)
		must(t, m.WriteFile("d/f", []byte("data")))
		m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == kind {
				return fs.ErrPermission
			}
			return nil
		}})
		scratch := vfs.ScratchCopy(m, "d")
		_, createErr := scratch.Create("d/n")
		_, openErr := scratch.Open("d/f")
		_, statErr := scratch.Stat("d/f")
		_, listErr := scratch.ReadDir("d")
		_, lockErr := scratch.Lock("d/lock")
		for i, err := range []error{createErr, openErr, statErr, listErr, lockErr, scratch.Remove("d/f"), scratch.Rename("d/f", "d/g"), scratch.MkdirAll("d/n"), scratch.SyncDir("d")} {
			if !errors.Is(err, fs.ErrPermission) {
				t.Errorf("use %d of a folder whose %s fails: %v", i, kind, err)
			}
		}
	}
}
