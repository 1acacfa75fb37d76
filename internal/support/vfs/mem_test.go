package vfs_test

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// TestMemIsLikeTheSystem makes the same random changes on a disk of this machine and in memory. Each change must have
// the same result, and the files must be the same at the end.
func TestMemIsLikeTheSystem(t *testing.T) {
	top := t.TempDir()
	proptest.Check(t, func(t *rapid.T) {
		m := vfs.NewMem(1)
		must(t, vfs.OS().MkdirAll(top+"/x"))
		must(t, m.MkdirAll(top+"/x"))
		defer func() { must(t, removeAll(vfs.OS(), top+"/x")) }()
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			what, step := drawStep(t, top+"/x")
			want, wantErr := step(vfs.OS())
			got, gotErr := step(m)
			if diff := cmp.Diff(want, got); diff != "" || (wantErr == nil) != (gotErr == nil) || (wantErr == io.EOF) != (gotErr == io.EOF) {
				t.Fatalf("%s is %v on a disk, and %v in memory (-disk +memory):\n%s", what, wantErr, gotErr, diff)
			}
		}
		want, bytes := tree(t, vfs.OS(), top)
		for name, m := range map[string]*vfs.Mem{"in memory": m, "after a power cut that loses nothing": m.Clone(vfs.Survival{Percent: 100})} {
			got, _ := tree(t, m, top)
			if diff := cmp.Diff(want, got); diff != "" || m.Counts().UsedBytes != bytes {
				t.Errorf("%s, %d bytes are used, want %d (-disk +memory):\n%s", name, m.Counts().UsedBytes, bytes, diff)
			}
		}
	})
}

// drawStep returns a random operation below a folder, and its description.
func drawStep(t *rapid.T, folder string) (what string, do func(fsys vfs.FS) (any, error)) {
	names := rapid.SampledFrom([]string{"a", "b", "a/c", "d", "d/a", "d/b", "d/e", "d/e/a"})
	name := folder + "/" + names.Draw(t, "name")
	offset, size := rapid.Int64Range(-1, 1500).Draw(t, "offset"), rapid.IntRange(1, 1500).Draw(t, "size")
	inFile := func(use func(f vfs.File) (any, error)) func(vfs.FS) (any, error) {
		return func(fsys vfs.FS) (any, error) {
			f, err := fsys.Open(name)
			if err != nil {
				return nil, err
			}
			got, err := use(f)
			return got, errors.Join(err, f.Close())
		}
	}
	to := folder + "/" + names.Draw(t, "to")
	steps := map[string]func(fsys vfs.FS) (any, error){
		"create": func(fsys vfs.FS) (any, error) {
			f, err := fsys.Create(name)
			if err != nil {
				return nil, err
			}
			return nil, f.Close()
		},
		"write":    inFile(func(f vfs.File) (any, error) { return f.WriteAt(fill(byte(size), size), offset) }),
		"truncate": inFile(func(f vfs.File) (any, error) { return nil, f.Truncate(offset) }),
		"read": inFile(func(f vfs.File) (any, error) {
			p := make([]byte, size)
			n, err := f.ReadAt(p, offset)
			return []any{n, p, err == io.EOF}, nil
		}),
		"remove": func(fsys vfs.FS) (any, error) { return nil, fsys.Remove(name) },
		"rename": func(fsys vfs.FS) (any, error) {
			source, err := fsys.Stat(name)
			target, targetErr := fsys.Stat(to)
			if err == nil && (source.IsDir() && (targetErr == nil || strings.HasPrefix(to, name)) || targetErr == nil && target.IsDir()) {
				return nil, nil // Nothing in okapi replaces a folder, or moves it into itself.
			}
			return nil, fsys.Rename(name, to)
		},
		"mkdir": func(fsys vfs.FS) (any, error) { return nil, fsys.MkdirAll(name) },
		"list":  func(fsys vfs.FS) (any, error) { return fsys.ReadDir(name) },
	}
	what = rapid.SampledFrom([]string{"create", "write", "truncate", "read", "remove", "rename", "mkdir", "list"}).Draw(t, "step")
	return what + " " + name, steps[what]
}

// tree returns all files and folders below a folder, and the size of the files.
func tree(t rapid.TB, fsys vfs.FS, folder string) (all map[string]string, bytes int64) {
	t.Helper()
	all = map[string]string{}
	names, err := fsys.ReadDir(folder)
	must(t, err)
	for _, name := range names {
		name = filepath.Join(folder, name)
		info, err := fsys.Stat(name)
		must(t, err)
		if all[name] = info.Mode().String() + " " + info.Name(); info.IsDir() {
			below, more := tree(t, fsys, name)
			for name, what := range below {
				all[name] = what
			}
			bytes += more
			continue
		}
		f, err := fsys.Open(name)
		must(t, err)
		data := make([]byte, info.Size())
		if _, err := f.ReadAt(data, 0); err != nil && err != io.EOF {
			t.Fatal(err)
		}
		must(t, f.Close())
		all[name] += string(data)
		bytes += info.Size()
	}
	return all, bytes
}

// removeAll removes a folder with all that is in it.
func removeAll(fsys vfs.FS, name string) error {
	names, _ := fsys.ReadDir(name) // A file has none.
	for _, below := range names {
		if err := removeAll(fsys, name+"/"+below); err != nil {
			return err
		}
	}
	return fsys.Remove(name)
}

// operation is a use of a file system, of which each fault can be tried.
type operation struct {
	name string
	// changes says that a power cut may come at this operation, and syncs that it then does not happen.
	changes, syncs bool
	do             func(m *vfs.Mem, f vfs.File) error
}

// operations need a file "f" and a folder "d".
var operations = []operation{
	{"create", true, false, func(m *vfs.Mem, _ vfs.File) error { _, err := m.Create("n"); return err }},
	{"create again", true, false, func(m *vfs.Mem, _ vfs.File) error { _, err := m.Create("f"); return err }},
	{"remove", true, false, func(m *vfs.Mem, _ vfs.File) error { return m.Remove("f") }},
	{"rename", true, false, func(m *vfs.Mem, _ vfs.File) error { return m.Rename("f", "g") }},
	{"move", true, false, func(m *vfs.Mem, _ vfs.File) error { return m.Rename("f", "d/f") }},
	{"make a directory", true, false, func(m *vfs.Mem, _ vfs.File) error { return m.MkdirAll("n/m") }},
	{"write", true, false, func(_ *vfs.Mem, f vfs.File) error { _, err := f.WriteAt([]byte("new"), 1); return err }},
	{"truncate", true, false, func(_ *vfs.Mem, f vfs.File) error { return f.Truncate(1) }},
	{"sync", true, true, func(_ *vfs.Mem, f vfs.File) error { return f.Sync() }},
	{"sync a directory", true, true, func(m *vfs.Mem, _ vfs.File) error { return m.SyncDir("/") }},
	{"read", false, false, func(_ *vfs.Mem, f vfs.File) error { _, err := f.ReadAt(make([]byte, 1), 0); return err }},
	{"open", false, false, func(m *vfs.Mem, _ vfs.File) error { _, err := m.Open("f"); return err }},
}

// disk returns a file system with what operations need.
func disk(t rapid.TB) (*vfs.Mem, vfs.File) {
	t.Helper()
	m := vfs.NewMem(1)
	must(t, m.MkdirAll("d"))
	must(t, m.SyncDir("/"))
	must(t, m.WriteFile("f", []byte("old content")))
	f, err := m.Open("f")
	must(t, err)
	return m, f
}

// TestDeniedOperations: an operation that Faults.Check refuses returns its error, and changes nothing.
func TestDeniedOperations(t *testing.T) {
	for _, op := range operations {
		m, f := disk(t)
		want, _ := tree(t, m, "/")
		m.SetFaults(vfs.Faults{Check: func(vfs.Op) error { return fs.ErrPermission }})
		if err := op.do(m, f); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s: %v, want %v", op.name, err, fs.ErrPermission)
		}
		m.SetFaults(vfs.Faults{})
		got, _ := tree(t, m, "/")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s changes something (-want +got):\n%s", op.name, diff)
		}
	}
}

// TestPowerCutAtEachOperation: the power is cut at an operation, which still happens unless it is a sync. Everything
// after it fails.
func TestPowerCutAtEachOperation(t *testing.T) {
	for _, op := range operations {
		usual, f := disk(t)
		must(t, op.do(usual, f))
		want, _ := tree(t, usual, "/")
		m, f := disk(t)
		m.SetFaults(vfs.Faults{StopAt: 1})
		err := op.do(m, f)
		if errors.Is(err, vfs.ErrStopped) != op.changes {
			t.Errorf("%s at the power cut: %v", op.name, err)
		}
		got, _ := tree(t, m.Clone(vfs.Survival{Percent: 100}), "/")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("after %s and a power cut that loses nothing (-want +got):\n%s", op.name, diff)
		}
		if !op.changes {
			continue
		}
		_, listErr := m.ReadDir("/")
		_, statErr := m.Stat("f")
		_, sizeErr := f.Size()
		_, lockErr := m.Lock("lock")
		_, freeErr := m.Free("/")
		errs := []error{listErr, statErr, sizeErr, lockErr, freeErr}
		for _, next := range operations {
			errs = append(errs, next.do(m, f))
		}
		for i, err := range errs {
			if !errors.Is(err, vfs.ErrStopped) {
				t.Errorf("use %d after %s at the power cut: %v, want %v", i, op.name, err, vfs.ErrStopped)
			}
		}
	}
}

// TestUseOfFiles: counts, failed reads, and errors of files that are closed and of folders that are none.
func TestUseOfFiles(t *testing.T) {
	m, f := disk(t)
	var kinds []string
	m.SetFaults(vfs.Faults{FailRead: 2, FailSync: 2, Check: func(op vfs.Op) error {
		kinds = append(kinds, op.Kind.String())
		return nil
	}})
	var errs []error
	for range 2 {
		for _, op := range operations[6:] { // on the file
			errs = append(errs, op.do(m, f))
		}
	}
	for i, err := range errs {
		var want error
		if i == 3 || i == 10 { // the second sync is that of the folder
			want = vfs.ErrInjected
		}
		if !errors.Is(err, want) {
			t.Errorf("operation %d: %v, want %v", i, err, want)
		}
	}
	all := []string{"write", "truncate", "sync", "read", "open", "write", "truncate", "sync", "syncdir", "open"}
	if diff := cmp.Diff(all, kinds); diff != "" {
		t.Errorf("operations that were not made to fail (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(vfs.Counts{Changes: 8, Writes: 2, Syncs: 4, Reads: 2, WrittenBytes: 6, UsedBytes: 1}, m.Counts()); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
	if got := (vfs.OpOpen + 1).String(); got != "unknown" {
		t.Errorf("another kind is %s", got)
	}
	must(t, f.Close())
	_, sizeErr := f.Size()
	for i, err := range []error{f.Close(), sizeErr, f.Sync(), f.Truncate(0)} {
		if !errors.Is(err, fs.ErrClosed) {
			t.Errorf("use %d of a closed file: %v", i, err)
		}
	}
	if file, none := m.SyncDir("f"), m.SyncDir("none"); !errors.Is(file, fs.ErrInvalid) || !errors.Is(none, fs.ErrNotExist) {
		t.Errorf("a sync of what is no folder: %v, %v", file, none)
	}
}
