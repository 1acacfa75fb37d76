package boot

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// ReadBackup reads a backup of any kind: one of okapi, a snapshot of etcd or ZooKeeper, a data directory of one of the
// three, or a place that members write backups to. notes say what the backup lacks.
func ReadBackup(from config.Backup) (m *state.Machine, notes []string, err error) {
	if HasSeries(from.Path) {
		return checkDigests(from, readSeries)
	}
	from = withZooKeeperDirs(from)
	if zkfile.IsDataDir(from.Path) || from.InPlace { // In place, the dataDir may have been replaced by an empty one.
		return readZooKeeper(from)
	}
	if from.ZooKeeperLogDir != "" {
		return nil, nil, fmt.Errorf("--zookeeper-log-dir needs ZooKeeper's dataDir as the backup, and %s is not one", from.Path)
	}
	if isFolder(from.Path) {
		folder := config.FindDataFolder(from.Path)
		if mayTakeOver(cluster.Directory{FS: vfs.ReadOnly(), Path: folder}) {
			return readEtcd(config.DataDirOf(folder))
		}
		return checkDigests(from, readMember)
	}
	if snapshot.Is(vfs.ReadOnly(), from.Path) {
		return checkDigests(from, readOwnFile)
	}
	if zkfile.IsSnapshot(from.Path) {
		content, err := os.ReadFile(from.Path)
		if err != nil {
			return nil, nil, err
		}
		m, err := zkfile.Decode(content, math.MaxInt, cluster.RandomID())
		return m, []string{"a ZooKeeper's snapshot has no plain keys, and lacks the later writes in its logs"}, err
	}
	if tool := unpackerOf(from.Path); tool != "" {
		return nil, nil, fmt.Errorf("%s is packed: unpack it first, with %s", from.Path, tool)
	}
	if m, err = etcdfile.Read(from.Path, cluster.RandomID(), from.SkipHashCheck); err != nil {
		return nil, nil, err
	}
	notes = append(warnFenced(from.Path), "etcd's snapshots have no znodes and no sessions")
	if from.SkipHashCheck {
		notes = append(notes, "if the file is from the data directory of an etcd that was killed, the last writes are missing: they were only in etcd's log")
	}
	if dir := filepath.Join(absolute(from.Path), "../../.."); etcdfile.Database(dir) == absolute(from.Path) {
		notes = append(notes, warnTakenOver(dir)...)
	}
	return m, notes, nil
}

// checkDigests reads a backup of okapi. read skips digests if it gets SkipHashCheck, which happens only if the user has
// set that and nothing else works.
func checkDigests(from config.Backup, read func(config.Backup) (*state.Machine, []string, error)) (*state.Machine, []string, error) {
	strict := from
	strict.SkipHashCheck = false
	m, notes, err := read(strict)
	switch {
	case !errors.As(err, new(state.DigestError)) && !errors.Is(err, archive.ErrDigest):
		return m, notes, err
	case !from.SkipHashCheck:
		return nil, nil, fmt.Errorf("%w. The member may have had corrupt memory. Without a better backup, run okapi snapshot status or restore with --skip-hash-check", err)
	}
	m, notes, err = read(from)
	return m, append(notes, "warning: the backup does not match its digest, so some data may be wrong"), err
}

// readOwnFile reads a backup file or snapshot of okapi.
func readOwnFile(from config.Backup) (*state.Machine, []string, error) {
	m, err := apply.ReadBackup(vfs.ReadOnly(), from.Path, cluster.RandomID())
	if from.SkipHashCheck {
		m, err = state.SkipDigest(m, err)
	}
	return m, WarnIncomplete(m), err
}

// withZooKeeperDirs returns the backup that a user means: see zkfile.Named.
func withZooKeeperDirs(from config.Backup) config.Backup {
	if !from.InPlace {
		files := zkfile.Named(from.Path, from.ZooKeeperLogDir)
		from.Path, from.ZooKeeperLogDir = files.DataDir, files.LogDir
	}
	return from
}

// unpackerOf returns the program that unpacks a file, or "" if it is not packed.
func unpackerOf(name string) string {
	file, err := os.Open(name)
	if err != nil {
		return "" // The next reader reports it.
	}
	defer file.Close()
	for _, format := range []struct {
		at          int64
		magic, tool string
	}{
		{0, "\x1f\x8b", "gunzip"}, {0, "PK\x03\x04", "unzip"}, {0, "\x28\xb5\x2f\xfd", "unzstd"}, {0, "\xfd7zXZ", "unxz"}, {0, "BZh", "bunzip2"},
		{0, "\x04\x22\x4d\x18", "unlz4"}, {0, "age-encryption.org/", "age --decrypt"}, {257, "ustar", "tar -xf"},
	} {
		head := make([]byte, len(format.magic))
		if _, err := file.ReadAt(head, format.at); err == nil && string(head) == format.magic {
			return format.tool
		}
	}
	return ""
}

// readZooKeeper reads the files of a ZooKeeper. If okapi has run in its place, either may have the later writes.
func readZooKeeper(from config.Backup) (*state.Machine, []string, error) {
	if dir := from.ZooKeeperLogDir; !from.InPlace && dir != "" && !zkfile.HasLog(zkfile.Files{DataDir: from.Path, LogDir: dir}) {
		return nil, nil, fmt.Errorf("%s has no log in version-2, so the latest writes would be missing: name the dataLogDir of that ZooKeeper. "+
			"To read only the snapshot, name no dataLogDir", dir)
	}
	m, notes, err := zkfile.Read(zkfile.Files{DataDir: from.Path, LogDir: from.ZooKeeperLogDir, TrustLogs: from.TrustZooKeeperLogs}, cluster.RandomID())
	own := cmp.Or(config.NotedFolder(from.Path), filepath.Join(cmp.Or(from.ZooKeeperLogDir, from.Path), "okapi"))
	if !from.InPlace && exists(filepath.Join(own, cluster.IdentityFile)) {
		notes = append(notes, "warning: this is ZooKeeper's data, without what clients have written to okapi: for that, name "+own)
	} else if config.HasRunIn(from.Path) {
		notes = append(notes, "warning: okapi has run in this dataDir, so version-2 may lack later writes: keep okapi's old directory and backups")
	}
	return m, notes, err
}

// readEtcd reads the data directory of an etcd that does not run.
func readEtcd(name string) (*state.Machine, []string, error) {
	d, err := etcdfile.ReadDirectory(name, "", cluster.RandomID())
	if errors.Is(err, etcdfile.ErrNoLog) {
		return nil, nil, fmt.Errorf("%w: if etcd had a separate WAL directory, replace %s with a symbolic link to that directory. "+
			"If the log is lost, restore %s with --skip-hash-check; if that etcd was killed, its last writes are missing then",
			err, filepath.Join(name, "member", "wal"), etcdfile.Database(name))
	}
	if err != nil {
		return nil, nil, err
	}
	notes := append(warnTakenOver(name), warnFenced(etcdfile.Database(name))...)
	if d.HasOldLog {
		notes = append(notes, "warning: member/wal is older than etcd's database, so the last writes may be missing: "+
			"if etcd had --wal-dir, replace member/wal with a symbolic link to that directory, and try again")
	}
	return d.Machine, notes, nil
}

// readMember reads the whole state from the data directory of a member, as the member would at its start. The member
// must not run. Nothing in the directory changes: the repairs of a start are made to a copy of the log in memory.
func readMember(from config.Backup) (*state.Machine, []string, error) {
	name, folder := from.Path, config.FindDataFolder(from.Path)
	rescued := cluster.Directory{FS: vfs.ReadOnly(), Path: folder}.RescuedBackups()
	source, err := openMemberWith(replica.DiskOptions{FS: unchanged(folder), Dir: folder, SkipsDigest: from.SkipHashCheck, MayUseOlder: true})
	if err != nil && len(rescued) > 0 && !errors.Is(err, vfs.ErrLocked) {
		return nil, nil, fmt.Errorf("%w. This directory also has a backup, which may be older or newer: okapi snapshot status %s", err, rescued[0].Path)
	}
	if err != nil {
		return nil, nil, err
	}
	defer source.close()
	notes, err := checkRolledBack(name, folder)
	if err != nil {
		return nil, nil, err
	}
	for _, b := range rescued {
		notes = append(notes, "warning: "+b.Path+" may have writes that this directory lacks: compare both with okapi snapshot status")
	}
	if source.Disk.Skipped != nil {
		notes = append(notes, "warning: the newest snapshot is damaged or missing, so an older one was used, with the whole log after it. "+
			"No member can start on "+name)
	}
	m, err := source.Disk.Replay()
	if members := m.View().Members(); len(members.Members) > 0 {
		if _, isMember := members.ByID(source.Identity.MemberID); !isMember {
			notes = append(notes, "warning: this member is not in its cluster, which may have later writes: it was removed, or has never caught up")
		}
	}
	return m, slices.Concat(notes, warnUnread(name, folder), warnOldCopy(name, folder), warnStale(folder), WarnIncomplete(m)), err
}

// warnUnread returns a note if a directory has the data of a second member, beside those in folder.
func warnUnread(name, folder string) (notes []string) {
	for _, other := range []string{filepath.Clean(name), filepath.Join(name, "okapi")} {
		if info, err := os.Lstat(filepath.Join(other, cluster.IdentityFile)); err == nil && info.Mode().IsRegular() && absolute(other) != absolute(folder) {
			notes = append(notes, "warning: this is the member in "+folder+". Another one has its data in "+other)
		}
	}
	return notes
}

// unchanged returns a file system with which a data directory can be read as at a start, without any change to it.
func unchanged(name string) vfs.FS {
	return vfs.ScratchCopy(keepingFS{vfs.ReadOnly()}, path.Join(name, cluster.LogFolder))
}

// keepingFS leaves the unfinished snapshots that a start would remove.
type keepingFS struct{ vfs.FS }

// Remove implements vfs.FS.
func (keepingFS) Remove(string) error { return nil }

var zooKeeperFile = regexp.MustCompile(`^((snapshot|log)\.[0-9a-f]+(\.gz|\.snappy)?|(accepted|current)Epoch)$`)

// foreign returns the error for a directory that does not belong to a member, although the user wanted to read one.
func foreign(found *cluster.OccupiedError) error {
	if zooKeeperFile.MatchString(found.Found) && found.Found != "snapshot.db" { // That is the usual name for one of etcd.
		return fmt.Errorf("%s has the files of a ZooKeeper: move them into a subdirectory version-2, and try again", found.Path)
	}
	switch found.Found {
	case "snap", "wal":
		return found // the directory of a member that has lost some files
	case "member":
		return fmt.Errorf("%s is the data directory of an etcd, but has no %s: save a snapshot with etcdctl and restore that",
			found.Path, etcdfile.Database(""))
	}
	return fmt.Errorf("%s is not the data directory of a member: it has %q, but no %s", found.Path, found.Found, cluster.IdentityFile)
}

// lacksIdentity reports whether a data directory has everything except the file with its identity.
func lacksIdentity(err error) bool {
	var damaged *cluster.CorruptError
	var occupied *cluster.OccupiedError
	return errors.As(err, &damaged) ||
		errors.As(err, &occupied) && !occupied.Unfinished && (occupied.Found == cluster.LogFolder || occupied.Found == cluster.SnapshotFolder)
}

// openByLog takes the identity of this member from its log, and locks the directory. That is enough to read the data.
// It is not enough to take part in a cluster again.
func (m *startingMember) openByLog() error {
	if err := requireLogDisk(m.Directory); err != nil {
		return err
	}
	owner, err := wal.Owner(m.Directory.FS, path.Join(m.Directory.Path, cluster.LogFolder))
	if err != nil {
		return err
	}
	m.Identity.ClusterID, m.Identity.MemberID = owner.ClusterID, owner.MemberID
	m.lock, err = m.Directory.Lock()
	return err
}

// WarnIncomplete returns the note for a state that has a part of a copy. m may be nil.
func WarnIncomplete(m *state.Machine) []string {
	if m == nil || RefusePartialCopy(m.View()) == nil && follow.AwaitedInBackup(m.View()) == (state.Awaited{}) {
		return nil
	}
	b, awaited := state.Browse(m.View(), nil), follow.AwaitedInBackup(m.View())
	what := "keys and znodes"
	if !b.IsIncomplete(true) && !awaited.Znodes {
		what = "keys, but not the znodes, which are complete"
	} else if !b.IsIncomplete(false) && !awaited.Keys {
		what = "znodes, but not the keys, which are complete"
	}
	warning := "warning: the data are incomplete, because the cluster had not finished copying the ZooKeeper or etcd that it follows. This affects the " + what
	if b.IsAnyIncomplete() { // A copy has begun: a machine's own view awaits none.
		warning += ". If an earlier copy was complete, read it with okapi export --from BACKUP --at TIME, or restore automatic backups with --at"
	}
	return []string{warning}
}

// RefusePartialCopy returns an error while a source is being copied. A restore of such a backup would delete the rest.
func RefusePartialCopy(v state.View) error {
	if state.Browse(v, nil).IsAnyIncomplete() {
		return errors.New("the copy of the followed ZooKeeper or etcd is incomplete: see okapi follow status")
	}
	return nil
}
