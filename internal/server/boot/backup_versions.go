package boot

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// After a migration in place, one directory has the data of okapi and of the replaced server. Either may be the newer.

// checkRolledBack warns if the replaced server has run after the member with its data in folder. It returns an error
// if the user's path does not choose between them.
func checkRolledBack(path, folder string) (notes []string, err error) {
	const warning = "warning: this is okapi's data, without later writes to the %s in %s, which has run again"
	path, folder = absolute(path), absolute(folder)
	imported, _ := readImportNote(folder)
	if dirs := imported.dirs(folder, config.Backup{}); imported.isBehind(dirs) {
		return []string{fmt.Sprintf(warning, "ZooKeeper", dirs[0])}, nil
	}
	dir := config.DataDirOf(folder)
	if note, err := readTaken(dir); !etcdfile.IsDirectory(dir) || err == nil && note.matches(dir, "") {
		return nil, nil
	}
	if path == folder {
		return []string{fmt.Sprintf(warning, "etcd", dir)}, nil
	}
	return nil, fmt.Errorf("%w. To read okapi's data where it is, name %s", etcdChanged(cluster.Directory{Path: folder}), folder)
}

// warnTakenOver returns a warning if okapi has run after the etcd in dir.
func warnTakenOver(dir string) []string {
	if !isTakenOver(dir, "") {
		return nil
	}
	return []string{"warning: this is etcd's data, without what clients have written since okapi took it over"}
}

const fencedEtcd = "a cutover to okapi has stopped the writes at this etcd, so its data may lack later writes"

// isFenced reports whether the database of an etcd has the alarm of a cutover.
func isFenced(database string) bool {
	return slices.ContainsFunc(etcdfile.CorruptAlarms(database), func(id uint64) bool { return follow.Fence(id).IsMarked() })
}

func warnFenced(database string) []string {
	if !isFenced(database) {
		return nil
	}
	return []string{"warning: " + fencedEtcd + ": prefer a backup of that okapi cluster"}
}

// warnOldCopy returns a warning if the user has named a dataDir whose server last ran with other data than folder.
func warnOldCopy(path, folder string) []string {
	if !config.LacksLastStart(path, folder) {
		return nil
	}
	return []string{"warning: " + folder + " may be an old copy, because the server last started with other data: look for them in its dataLogDir"}
}

// warnStale returns a warning if the member has found that the data in folder are not those of its cluster.
func warnStale(folder string) []string {
	if _, stale := errors.AsType[staleError](RefuseStale(cluster.Directory{FS: vfs.ReadOnly(), Path: folder})); stale {
		return []string{"warning: this data directory is marked as stale, so it may lack later writes: compare it with other copies"}
	}
	return nil
}

// absolute returns a path with the names of its parents, unless the working directory is unknown.
func absolute(path string) string {
	full, _ := filepath.Abs(path)
	return cmp.Or(full, path)
}
