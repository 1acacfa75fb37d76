package boot

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// cutFS fails from one rename on.
type cutFS struct {
	vfs.FS
	left int
}

func (c *cutFS) Rename(from, to string) error {
	if c.left--; c.left < 0 {
		return errCut
	}
	return c.FS.Rename(from, to)
}

var errCut = errors.New("cut short")

// A crash at any moment leaves the former data directory or the next one, each complete. If the log is in --wal-dir,
// the new log gets its place, and the former one is kept too.
func TestRenewalCutShort(t *testing.T) {
	for steps := range 21 { // more than there are
		m, folder, log := exchanger(t, nil)
		former, next := m.Earlier.refused.former, cluster.Directory{FS: vfs.OS(), Path: filepath.Join(folder, "okapi.next")}
		m.Earlier.refused = nil
		err := next.CreateWith(m.Identity, func() error { return os.MkdirAll(filepath.Join(next.Path, cluster.SnapshotFolder), 0o700) })
		if err != nil {
			t.Fatal(err)
		}
		cut := &cutFS{vfs.OS(), steps}
		if err := (cluster.Directory{FS: cut, Path: folder}).ResumeRetiring(); (err == nil) != (cut.left >= 0) {
			t.Fatalf("with %d of %d renames left: %v", cut.left, steps, err)
		}
		if err := m.prepareDirectory(); err != nil {
			t.Fatalf("cut short after %d steps: %v", steps, err)
		}
		if m.Identity.MemberID != 3 || exists(next.Path) || !exists(filepath.Join(folder, cluster.SnapshotFolder)) {
			t.Errorf("cut short after %d steps: it is %+v, and has %q", steps, m.Identity, entries(t, folder))
		}
		m.lock.Close()
		kept := cluster.Directory{FS: vfs.OS(), Path: filepath.Join(folder, cluster.FormerFolder)}
		if have, err := kept.Load(); err != nil || have.ClusterID != former.ClusterID || have.MemberID != former.MemberID {
			t.Errorf("cut short after %d steps: the former data are those of %+v, %v", steps, have, err)
		}
		if text, err := os.ReadFile(filepath.Join(kept.Path, cluster.LogFolder, "segment")); string(text) != "log" {
			t.Errorf("cut short after %d steps: the former log is lost: %v", steps, err)
		}
		if err := m.placeLog(); err != nil {
			t.Errorf("cut short after %d steps: no place for the log in %s: %v", steps, log, err)
		}
	}
}
