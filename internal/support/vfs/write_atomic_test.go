package vfs_test

import (
	"errors"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestWriteAtomic: a file has its old content, or all of the new one. After an error, no part is left. A file system
// that cannot sync folders is accepted.
func TestWriteAtomic(t *testing.T) {
	full := errors.New("nothing to write")
	for _, c := range []struct {
		name string
		deny vfs.OpKind
		with error
		fill error // of the caller
		want error
	}{
		{"nothing fails", 0, nil, nil, nil},
		{"the caller fails", 0, nil, full, full},
		{"no new file", vfs.OpCreate, fs.ErrPermission, nil, fs.ErrPermission},
		{"no write", vfs.OpWrite, fs.ErrPermission, nil, fs.ErrPermission},
		{"no sync", vfs.OpSync, fs.ErrPermission, nil, fs.ErrPermission},
		{"no rename", vfs.OpRename, fs.ErrPermission, nil, fs.ErrPermission},
		{"no sync of the directory", vfs.OpSyncDir, fs.ErrPermission, nil, fs.ErrPermission},
		{"folders cannot be synced", vfs.OpSyncDir, syscall.EINVAL, nil, nil},
		{"folders are not supported", vfs.OpSyncDir, errors.ErrUnsupported, nil, nil},
	} {
		m, _ := disk(t)
		m.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == c.deny {
				return c.with
			}
			return nil
		}})
		err := vfs.WriteAtomic(m, "d/new", func(to io.Writer) error {
			if files := m.Files(); len(files) != 2 || !strings.HasPrefix(files[0], "d/new.") || !strings.HasSuffix(files[0], vfs.PartSuffix) {
				t.Errorf("%s: while it is written, there are %q", c.name, files)
			}
			_, err := io.WriteString(to, "new content")
			return errors.Join(err, c.fill)
		})
		want := "f"
		if c.want == nil || c.deny == vfs.OpSyncDir {
			want = "d/new f"
		}
		if got := strings.Join(m.Files(), " "); !errors.Is(err, c.want) || got != want {
			t.Errorf("%s: %v, want %v; then there are %q, want %q", c.name, err, c.want, got, want)
		}
		if c.deny != 0 || c.fill != nil {
			continue
		}
		if got := content(t, m.Clone(vfs.Survival{}), "d/new"); string(got) != "new content" {
			t.Errorf("after a power cut, the file has %q", got)
		}
	}
}
