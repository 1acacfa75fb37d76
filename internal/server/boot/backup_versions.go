package boot

import (
	"fmt"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// After a migration in place, one directory has the data of okapi and of the replaced server. Either may be the newer.

// checkRolledBack warns if the replaced server has run after the member with its data in folder. It returns an error
// if the user's path does not choose between them.
func checkRolledBack(path, folder string) (notes []string, err error) {
	const warning = "warning: this is okapi's data, without later writes to the %s in %s, which has run again"
	if from, zxid, imported := importedFrom(folder); imported && zkfile.WrittenSince(from, zxid) != "" {
		return []string{fmt.Sprintf(warning, "ZooKeeper", from.DataDir)}, nil
	}
	dir := config.DataDirOf(folder)
	if !etcdfile.IsDirectory(dir) || isTakenOver(dir) {
		return nil, nil
	}
	if filepath.Clean(path) == filepath.Clean(folder) {
		return []string{fmt.Sprintf(warning, "etcd", dir)}, nil
	}
	return nil, fmt.Errorf("%w. To read okapi's data where it is, name %s", etcdChanged(cluster.Directory{Path: folder}), folder)
}

// warnTakenOver returns a warning if okapi has run after the etcd in dir.
func warnTakenOver(dir string) []string {
	if !isTakenOver(dir) {
		return nil
	}
	return []string{"warning: this is etcd's data, without what clients have written since okapi took it over"}
}

// isTakenOver reports whether the etcd in dir still has the data that okapi took over.
func isTakenOver(dir string) bool {
	note, err := readTaken(dir)
	return err == nil && note.matches(dir, "")
}
