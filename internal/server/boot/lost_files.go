package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// requireHistory returns an error if a member has had a log and snapshots, and has lost all files of either. Such a
// member must not start again with its id: it has forgotten votes and entries that the others count on. A directory
// whose first start has not finished may lack them.
func requireHistory(d cluster.Directory) error {
	if founding, err := d.IsUnfinished(); err != nil || founding {
		return err
	}
	for _, part := range []struct{ folder, suffix, what string }{
		{cluster.LogFolder, ".wal", "log"}, {cluster.SnapshotFolder, ".snap", "snapshots"},
	} {
		folder := path.Join(d.Path, part.folder)
		names, err := d.FS.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read data directory: %w: give this user read and write access to all of it", err)
		}
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, part.suffix) }) {
			return fmt.Errorf("data directory %s has lost its %s (no file in %s): "+
				"restore the whole directory, or replace this member by a new one (okapi member replace)",
				d.Path, part.what, folder)
		}
	}
	return nil
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}
