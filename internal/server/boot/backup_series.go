package boot

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// HasSeries reports whether a path is a place that members write backups to: see --backup-to.
func HasSeries(path string) bool {
	place, err := backup.Open(path, "")
	if err != nil || bucket.IsS3(path) {
		return true // It is no file. Reading it says what is wrong.
	}
	all, _ := place.Series(context.Background()) // A file cannot be listed.
	return len(all) > 0
}

// readSeries restores a moment from a place that members write backups to. notes say which moment that is.
func readSeries(from config.Backup) (m *state.Machine, notes []string, err error) {
	place, err := backup.Open(from.Path, from.KeyFile)
	if err != nil {
		return nil, nil, err
	}
	if from.Target.IsNewest() && hasServerData(from.Path) { // Only the backups can have been meant with a moment.
		return nil, nil, errBothKinds(place)
	}
	place.SkipsDigests = from.SkipHashCheck
	series, err := place.Choose(context.Background(), from.Target)
	if err != nil {
		return nil, nil, err
	}
	r, err := series.Restore(context.Background(), from.Target, cluster.RandomID())
	if err != nil {
		return nil, nil, err
	}
	for _, err := range r.Skipped {
		notes = append(notes, fmt.Sprintf("warning: an older snapshot was used: %v", err))
	}
	if r.Unread != nil {
		notes = append(notes, fmt.Sprintf("warning: the next file may have more changes of this moment: %v", r.Unread))
	}
	if doubt := series.Doubt(context.Background()); doubt != "" {
		notes = append(notes, doubt)
	}
	if r.EndsBeforeTarget {
		notes = append(notes, fmt.Sprintf("the backups end before %s: nothing was written after their end, or it was not backed up", from.Target))
	}
	if hasServerData(from.Path) {
		notes = append(notes, "warning: these are the automatic backups in "+from.Path+". The server's data there may have later writes")
	}
	notes = append(notes, WarnIncomplete(r.Machine)...)
	return r.Machine, append(notes, fmt.Sprintf("read %s up to %s", series, backup.Describe(r.Point))), nil
}

// errBothKinds returns the error for a data directory with automatic backups in it.
func errBothKinds(place backup.Place) error {
	all, _ := place.Series(context.Background()) // HasSeries has listed them.
	names := make([]string, len(all))
	for i, series := range all {
		names[i] = series.String()
	}
	return fmt.Errorf("%s has both a server's data and automatic backups, and either may be newer. "+
		"Move the backups to another directory, and compare both with okapi snapshot status. The backups are: %s", place.Location, strings.Join(names, ", "))
}

// hasServerData reports whether a path is the data directory of okapi, etcd or ZooKeeper, even a damaged one.
func hasServerData(dir string) bool {
	if bucket.IsS3(dir) {
		return false
	}
	folder := config.FindDataFolder(dir)
	return zkfile.IsDataDir(dir) || exists(etcdfile.Database(dir)) || exists(filepath.Join(folder, cluster.IdentityFile)) ||
		exists(filepath.Join(folder, cluster.SnapshotFolder))
}

// checkTarget returns an error if the user has named a moment, and the backup has only one.
func checkTarget(from config.Backup) error {
	if from.Target.IsNewest() || HasSeries(from.Path) {
		return nil
	}
	return fmt.Errorf("%s has only one moment: --at, --rev and --zxid are for the destination that members have as --backup-to", from.Path)
}
