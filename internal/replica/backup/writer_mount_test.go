package backup

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Another directory with the writer's last file is the same share, mounted again. One without it is not.
func TestRemount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, m := t.TempDir()+"/share", newMember(t)
		must(t, os.Mkdir(to, 0o700))
		o := m.options()
		o.mayBeUnmounted = true
		w, err := NewWriter(t.Context(), Place{Bucket: bucket.Folder{FS: vfs.OS(), Path: to}, Location: to}, o)
		must(t, err)
		m.snapshot(w)
		must(t, errors.Join(os.Rename(to, to+".old"), os.CopyFS(to, os.DirFS(to+".old"))))
		m.backUp(w, 1)
		must(t, errors.Join(os.Rename(to, to+".new"), os.Rename(to+".old", to)))
		m.write(1)
		if err := w.WriteLog(t.Context()); !errors.Is(err, errMounted) {
			t.Errorf("in an older copy of the series: got %v, want %v", err, errMounted)
		}
	})
}
