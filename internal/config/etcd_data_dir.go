package config

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// Operators of an etcd treat the folder "member" in --data-dir as its data: they delete it, copy it, and replace it by
// a restored one. So a member that runs in the place of an etcd keeps all its data in the folder "okapi" in there.

// FolderInMember is the folder of okapi's data in the data directory of an etcd.
const FolderInMember = "member/okapi"

// DataFolder returns the folder in which a server has its data. This is Config.DataDir, or FolderInMember in there if
// the server has the settings of an etcd, or if an etcd or such a server has used the directory before.
func DataFolder(c *Config) string {
	if c.namedByEtcd && EtcdDir(c.DataDir) == "" {
		return filepath.Join(c.DataDir, FolderInMember)
	}
	return usedFolder(c.DataDir)
}

// usedFolder returns FolderInMember in a data directory if an etcd, or an okapi in its place, has used that. Otherwise
// it returns the directory itself.
func usedFolder(dir string) string {
	folder := filepath.Join(dir, FolderInMember)
	link, _ := os.Readlink(filepath.Join(dir, cluster.IdentityFile)) // It remains when the folder member is deleted.
	if link != "" || exists(folder) || exists(filepath.Join(dir, "member", "snap", "db")) {
		return folder
	}
	return dir
}

// EtcdDir returns the data directory of the etcd in whose place a member runs. folder is the DataFolder. The result is
// "" if that is not in the directory of an etcd.
func EtcdDir(folder string) string {
	above := filepath.Dir(filepath.Clean(folder))
	if filepath.Base(folder) != "okapi" || filepath.Base(above) != "member" {
		return ""
	}
	return filepath.Dir(above)
}

// DataDirOf returns the directory that --data-dir names. folder is the DataFolder.
func DataDirOf(folder string) string { return cmp.Or(EtcdDir(folder), folder) }

// CurrentFolder returns the folder that has the data now. folder is the DataFolder. An earlier release may have left
// the data beside the folder member, and the next start moves them.
func CurrentFolder(folder string) string {
	dir := EtcdDir(folder)
	if info, err := os.Lstat(filepath.Join(dir, cluster.IdentityFile)); dir != "" && err == nil && info.Mode().IsRegular() {
		return dir
	}
	return folder
}

// FindDataFolder returns the folder with okapi's data, for a command that reads a data directory without its settings.
// dir is what the user names: the data directory, the folder member in it, or the dataDir of a zoo.cfg. The result is
// the directory itself if okapi has no folder for it.
func FindDataFolder(dir string) string {
	if filepath.Base(dir) == "member" && !exists(filepath.Join(dir, cluster.IdentityFile)) {
		dir = filepath.Dir(filepath.Clean(dir))
	}
	if noted := NotedFolder(dir); noted != "" {
		return noted
	}
	if own := filepath.Join(dir, "okapi"); (HasRunIn(dir) || exists(filepath.Join(dir, "myid"))) && hasOkapiData(own) {
		return own // dir is the dataDir of a zoo.cfg, or a copy of one.
	}
	if folder := CurrentFolder(usedFolder(dir)); exists(folder) {
		return folder
	}
	return dir
}
