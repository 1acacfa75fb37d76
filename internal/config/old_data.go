package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Backup is the data with which a new cluster begins, and how to read them.
type Backup struct {
	// Path is a snapshot of etcd, a data directory of okapi or ZooKeeper, or a place that members write backups to.
	Path string
	// Target is the moment to take from such a place, and KeyFile has the keys that decrypt it.
	Target  backup.Target
	KeyFile string
	// ZooKeeperLogDir is the folder of a ZooKeeper's logs (dataLogDir). It is empty if they are in Path.
	ZooKeeperLogDir string
	// TrustZooKeeperLogs accepts logs of a ZooKeeper without a snapshot (snapshot.trust.empty).
	TrustZooKeeperLogs bool
	// InPlace says that the new member replaces the ZooKeeper server that wrote the data. That server must have
	// stopped.
	InPlace bool
	// SkipHashCheck accepts a file without a hash.
	SkipHashCheck bool
	// RestoresChange refuses a backup whose changes do not have their original numbers.
	RestoresChange bool
	// BumpRevision is added to the revision, and then all history is compacted. With 0, neither happens.
	BumpRevision int64
}

// OldDataError says that a server does not start, because it would serve an empty store beside the data of another
// program. The configuration that comes with this error is complete.
type OldDataError struct {
	// Reason says where the data are, and what to do.
	Reason string
}

// Error implements error.
func (e *OldDataError) Error() string { return e.Reason }

// RefuseOutdated returns an error if the data that a ZooKeeper has left may be older than missing data of okapi. Only
// the user can decide to import them. restore says what to run with a backup.
func RefuseOutdated(left Backup, restore string) error {
	switch {
	case HasRunIn(left.Path):
		return &OldDataError{left.Path + " has data of ZooKeeper (version-2), which may lack later writes: okapi has run here, and its data are missing. " +
			"Mount their disk, or run " + restore + ". To rejoin a running cluster, move version-2 away. " +
			"Only if ZooKeeper has the newest data, as after a rollback, use --import without a backup"}
	case left.Path != "" && !hasZooKeeperData(left.Path): // The files that HasRunIn looks for may be gone too.
		return &OldDataError{left.ZooKeeperLogDir + " has data of ZooKeeper (version-2), but " + left.Path + " has none, and may have had newer data. " +
			"Mount its disk, or run " + restore + ". To rejoin a running cluster, move version-2 away. " +
			"Only if the log has the newest data, as when ZooKeeper 3.4 has taken no snapshot, use --import without a backup"}
	}
	return nil
}

// ChooseImport returns the data for --import=from. left are those of the replaced ZooKeeper, if okapi has none. They
// are read as a whole if from is empty, or names any of their directories.
func ChooseImport(cfg Config, left Backup, from string) (Backup, error) {
	isNamed := func(dir string) bool {
		return dir != "" && (isSameDirectory(from, dir) || isSameDirectory(from, filepath.Join(dir, "version-2")))
	}
	switch {
	case from != "" && !isNamed(left.Path) && !isNamed(left.ZooKeeperLogDir):
		return Backup{Path: from, TrustZooKeeperLogs: left.TrustZooKeeperLogs}, nil
	case left.Path != "":
		return left, nil
	case hasOkapiData(cfg.DataDir):
		return left, fmt.Errorf("okapi has data of its own in %s: start it with them. "+
			"To import again, as after a rollback, rename this directory first: it has all that clients have written to okapi", cfg.DataDir)
	}
	return left, errors.New("there is nothing to import: dataDir has no data of ZooKeeper (version-2)")
}

// UseVolume puts a container without ZooKeeper's settings in the place of the ZooKeeper in a folder, if it serves
// ZooKeeper clients. It returns the data of that ZooKeeper, unless the server has data of its own.
//
// If the folder has data of an etcd, the error says how to take them over: by starting the server in the folder of
// these data. That start also checks whether they are complete, because the etcd may have been killed.
func UseVolume(folder string, cfg *Config) (left Backup, err error) {
	if exists(filepath.Join(folder, "member")) && !exists(cfg.DataDir) {
		return left, &OldDataError{fmt.Sprintf("%s has data of etcd (member): to go on with them, set OKAPI_DATA_DIR=%s; to start empty, use another volume",
			folder, folder)}
	}
	if len(cfg.ListenZooKeeper)+len(cfg.ListenSecureZooKeeper) == 0 {
		return left, nil
	}
	cfg.volumes = Backup{Path: folder, ZooKeeperLogDir: logsBeside(folder), InPlace: true}
	return oldZooKeeperData(folder, cfg.volumes.ZooKeeperLogDir, cfg.DataDir), nil
}

// refuseEtcdVolume keeps a server with ZooKeeper's settings from starting empty beside the data of an etcd.
func refuseEtcdVolume(folder string, cfg Config) error {
	if !exists(filepath.Join(folder, "member")) || exists(cfg.DataDir) {
		return nil
	}
	return &OldDataError{folder + " has data of etcd (member): to go on with them, remove zoo.cfg and the ZOO_… variables, and set " +
		"OKAPI_LISTEN_ZOOKEEPER for ZooKeeper clients; to start empty, use another volume"}
}

// logsBeside returns the folder with the log of a ZooKeeper, if it has one next to its data, as in the official image
// and Confluent's.
func logsBeside(folder string) string {
	for _, logs := range []string{filepath.Join(filepath.Dir(folder), "datalog"), filepath.Join(filepath.Dir(folder), "log")} {
		if hasZooKeeperData(logs) {
			return logs
		}
	}
	return ""
}

// CheckVolumes returns an error if okapi has no data in its volume, but has data in another one. The server would start
// empty. This happens when a variable such as ZOO_DATA_LOG_DIR was set at the first start and is not set now, or the
// reverse.
func CheckVolumes(cfg Config) error {
	parent, name := filepath.Dir(filepath.Dir(cfg.DataDir)), filepath.Base(cfg.DataDir)
	for _, folder := range []string{"data", "datalog", "log"} {
		other := filepath.Join(parent, folder, name)
		if _, err := (cluster.Directory{FS: vfs.OS(), Path: other}).Load(); err == nil && !hasOkapiData(cfg.DataDir) {
			return Problems{fmt.Sprintf("okapi's data are in %s, and the settings now say %s: "+
				"set ZOO_DATA_LOG_DIR as it was, or move the directory; to start empty, remove it", other, cfg.DataDir)}
		}
	}
	return nil
}

// oldZooKeeperData returns the data of a ZooKeeper in its folders, if okapi has no data yet.
func oldZooKeeperData(dir, logDir, own string) Backup {
	if hasOkapiData(own) || !hasZooKeeperData(dir) && (logDir == "" || !hasZooKeeperData(logDir)) {
		return Backup{}
	}
	return Backup{Path: dir, ZooKeeperLogDir: logDir, InPlace: true}
}

// hasZooKeeperData reports whether a dataDir or dataLogDir has files of a ZooKeeper, or cannot be read. A ZooKeeper
// whose folder is empty begins without znodes.
func hasZooKeeperData(dir string) bool {
	files, err := os.ReadDir(filepath.Join(dir, "version-2"))
	return len(files) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// hasOkapiData reports whether a folder has data of okapi. An import that was interrupted does not count, because it
// starts again.
func hasOkapiData(own string) bool {
	_, err := cluster.Directory{FS: vfs.OS(), Path: own}.Load()
	unfinished := (*cluster.OccupiedError)(nil)
	return !errors.Is(err, cluster.ErrNoIdentity) && !(errors.As(err, &unfinished) && unfinished.Unfinished)
}
