package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// placeLog puts the log of a new member into --wal-dir, and a link to it into the data directory. Later starts use the
// link, whatever the flag says, because the member cannot continue without its log.
func (m *startingMember) placeLog() error {
	if m.Config.WALDir == "" {
		return nil
	}
	own, err := filepath.Abs(filepath.Join(m.Config.WALDir, cluster.SeparateLog))
	if err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	link, err := filepath.Abs(filepath.Join(m.Directory.Path, cluster.LogFolder))
	if err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	_, err = os.Lstat(link)
	switch {
	case filepath.Dir(own) == link: // --wal-dir is the log's folder in the data directory, perhaps as a volume.
		return nil
	case err == nil:
		if place, err := filepath.EvalSymlinks(link); err == nil && place != own {
			m.Log.Warn("--wal-dir is ignored: it only has an effect at the first start, and the log stays where it is",
				"log", place, "wal_dir", m.Config.WALDir)
		}
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--wal-dir: %w", err)
	}
	if err := vfs.MakeFolder(m.Directory.FS, own); err != nil {
		return fmt.Errorf("--wal-dir: %w: name a directory where this user can write", err)
	}
	if names, err := os.ReadDir(own); err != nil || len(names) > 0 {
		return fmt.Errorf("--wal-dir: %s holds the log of another member: give each member its own directory, or mount "+
			"the --data-dir that belongs to this log. If that member is gone, keep its data whole: "+
			"remove the link wal in its directory, and move this directory there as wal", own)
	}
	if err := os.Symlink(own, link); err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	return m.Directory.FS.SyncDir(m.Directory.Path)
}
