package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// mayTakeOver reports whether a data directory has the data of an etcd, and no files of okapi.
func mayTakeOver(d cluster.Directory) bool {
	// A member that has lost its identity must not start again with the old data of the etcd.
	return etcdfile.IsDirectory(config.DataDirOf(d.Path)) && !exists(filepath.Join(d.Path, cluster.IdentityFile)) &&
		d.IsEmpty(cluster.SnapshotFolder) && d.IsEmpty(cluster.LogFolder)
}

// takeOver converts the data of the etcd in this data directory. The member gets the id that the etcd had, and the
// cluster has the same members. Each member does this alone. They form one cluster if all have the same data, because
// the derived cluster id follows from the data.
func (m *startingMember) takeOver() error {
	dir := config.DataDirOf(m.Directory.Path)
	if err := m.refuseSecondTakeover(dir); err != nil {
		return err
	}
	m.Log.Info("this member reads the data of an etcd", "data_dir", dir)
	from, err := readEtcdOf(&m.Config, dir)
	if err != nil {
		return err
	}
	if err := CheckPrefix(from.Machine.View(), m.Config.TreePrefix); err != nil {
		return err
	}
	if err := m.checkPortsAndFiles(); err != nil {
		return err
	}
	id, err := m.beginCluster(dir, from)
	if err != nil {
		return err
	}
	lock, err := m.Directory.Lock() // Not earlier: a start that is refused must leave no file.
	if err != nil {
		return err
	}
	defer lock.Close()
	if !mayTakeOver(m.Directory) && !m.hasRestoredEtcd() {
		return nil // Another process has taken over the data before this one got the lock.
	}
	own, _ := m.Directory.Load() // There may be none, or damaged ones.
	if err := m.noteTaken(dir, takenNote{applied: from.Applied, unfinished: true, replaces: own.Directory}); err != nil {
		return err
	}
	former, err := m.replaceData(from.Machine, id)
	if err != nil {
		return err
	}
	if former != "" {
		m.Log.Warn("the directory member has restored data of an etcd: this member serves them, and keeps its former data", "former_data", former)
	}
	m.Log.Warn("this member has taken over the data of an etcd: do not start that etcd again, because it does not get later writes",
		"data_dir", dir, "members", len(from.Machine.View().Members().Members), "data", Describe(from.Machine.View()))
	if from.Applied == 0 {
		m.Log.Warn("there was no log of that etcd: its database was made from a snapshot, and is complete without one, and the members are those of the flags")
	}
	if from.HasV2Files {
		m.Log.Warn("the files of etcd's version 2 API are not taken over: if your programs need them, delete nothing, stop okapi, start that etcd again, save what GET /v2/keys/?recursive=true returns, and write that to okapi")
	}
	return nil
}

// beginCluster makes the data of an etcd the first state of a cluster, and sets m.Origin. It returns the identity of
// this member, and changes no file.
func (m *startingMember) beginCluster(dir string, from *etcdfile.Directory) (cluster.Identity, error) {
	m.Origin = cluster.Origin{Kind: cluster.OriginTakenOver, Source: from.ClusterID}
	if etcdfile.IsRestored(dir, m.Config.WALDir) { // Each restore with the same flags has the same id.
		m.Origin = cluster.Origin{Kind: cluster.OriginRestored}
	}
	state.StartNewCluster(from.Machine, from.Members)
	m.Identity = newIdentity(m.Config, cluster.RestoredID(from.ClusterID, from.Machine.Digest()), from.MemberID)
	m.pending = true
	if !m.Config.ForceNewCluster {
		return m.Identity, nil
	}
	members := from.Machine.View().Members()
	if err := m.requireLostMajority(&members); err != nil {
		return cluster.Identity{}, err
	}
	self, _ := members.ByID(from.MemberID)
	return m.continueAlone(from.Machine, self), nil
}

// readEtcdOf reads the data directory of an etcd. A directory without a log is accepted if its database is a snapshot,
// or was made from one. Then it is complete, and the members are those in the flags, as with etcd. If the etcd has run,
// the last writes may be only in the lost log, so its database is refused. An etcd does not serve it either.
func readEtcdOf(cfg *config.Config, dir string) (*etcdfile.Directory, error) {
	if isFenced(etcdfile.Database(dir)) {
		return nil, fmt.Errorf("%s: %s: use that okapi cluster, or restore its backup. "+
			"If both are lost, run okapi snapshot restore %s --data-dir NEW", dir, fencedEtcd, dir)
	}
	from, err := etcdfile.ReadDirectory(dir, cfg.WALDir, cluster.RandomID())
	if !errors.Is(err, etcdfile.ErrNoLog) {
		return from, err
	}
	database := etcdfile.Database(dir)
	machine, readErr := etcdfile.Read(database, cluster.RandomID(), etcdfile.IsUnused(database))
	if errors.Is(readErr, etcdfile.ErrNoHash) {
		return nil, fmt.Errorf("%w, and the last writes may be only there: "+
			"put it back, or name the directory where it is with --wal-dir, as for etcd; if it is lost, make a new data directory: "+
			"etcdutl snapshot restore %s --skip-hash-check --data-dir NEW", err, database)
	}
	if readErr != nil {
		return nil, readErr
	}
	if err := cfg.FoundingProblems(); err != nil {
		return nil, err
	}
	founding, err := cluster.DeriveFounding(join.FoundingFlags(*cfg))
	if err != nil {
		return nil, err
	}
	return &etcdfile.Directory{Machine: machine, ClusterID: founding.ClusterID, MemberID: founding.Self.ID, Members: founding.Members}, nil
}

// hasRestoredEtcd reports whether an operator has put the restored data of an etcd beside the data of this member. Then
// the member serves the restored data, as an etcd would.
func (m *startingMember) hasRestoredEtcd() bool {
	dir := config.EtcdDir(m.Directory.Path)
	if !exists(filepath.Join(m.Directory.Path, cluster.IdentityFile)) || !etcdfile.IsDirectory(dir) {
		return false
	}
	own, _ := m.Directory.Load() // Restored data also replace damaged ones.
	note, err := readTaken(dir)
	untaken := errors.Is(err, fs.ErrNotExist) || note.unfinished && note.replaces == own.Directory
	return untaken && etcdfile.IsRestored(dir, m.Config.WALDir)
}

// requireEtcdUnchanged returns an error if an etcd has run in this data directory after okapi took over its data. Then
// there are two versions of the data, and clients would miss the writes of one of them.
func (m *startingMember) requireEtcdUnchanged() error {
	dir := config.DataDirOf(m.Directory.Path)
	if !etcdfile.IsDirectory(dir) {
		return nil
	}
	note, err := readTaken(dir)
	if err != nil || !note.matches(dir, m.Config.WALDir) {
		return etcdChanged(m.Directory)
	}
	if m.lock == nil { // --check
		return nil
	}
	if note.unfinished {
		return m.noteTaken(dir, takenNote{applied: note.applied})
	}
	m.Log.Info("this member has taken over the data of the etcd in this directory before, and uses its own now", "data_dir", dir)
	return nil
}

// etcdChanged returns the error for a data directory beside an etcd that has run again.
func etcdChanged(d cluster.Directory) error {
	return fmt.Errorf("the files of the etcd in %s have changed since okapi took over its data, so there are two versions of the data: %s",
		config.DataDirOf(d.Path), adviseTwoVersions(d))
}

// adviseTwoVersions says how to choose between the data in d and those of the etcd beside them.
func adviseTwoVersions(d cluster.Directory) string {
	etcd := filepath.Join(config.DataDirOf(d.Path), "member")
	return fmt.Sprintf("to use those of okapi, move %s and %s to another place; to use those of the etcd, leave its files and move %s to another place",
		filepath.Join(etcd, "snap"), filepath.Join(etcd, "wal"), strings.Join(ownFiles(d.Path), ", "))
}

// ownFiles returns the files and folders of okapi in a data directory that it shares with an etcd. folder has the data.
func ownFiles(folder string) []string {
	link := filepath.Join(folder, cluster.LogFolder)
	names := []string{folder}
	if config.EtcdDir(folder) == "" { // The data are beside the folder member: see moveIntoMemberFolder.
		names = []string{filepath.Join(folder, "okapi.*"), filepath.Join(folder, cluster.SnapshotFolder), link}
	}
	if place, err := os.Readlink(link); err == nil { // see placeLog
		names = append(names, place)
	}
	return names
}
