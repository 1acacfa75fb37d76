package boot

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Restore creates the data directory of a member from a backup. The member belongs to a new cluster, and all members of
// that cluster must be restored from the same backup. It implements cli.Program.Restore.
func Restore(cfg config.Config, from config.Backup, out io.Writer) error {
	if err := vfs.RequireLocal(cfg.DataDir); err != nil {
		return err
	}
	directory := cluster.Directory{FS: vfs.OS(), Path: config.CurrentFolder(config.DataFolder(&cfg))}
	if dir := config.EtcdDir(directory.Path); etcdfile.IsDirectory(dir) && mayTakeOver(directory) {
		if isTakenOver(dir, cfg.WALDir) {
			return fmt.Errorf("%s still has the files of the etcd that okapi has replaced: move the whole directory to a safe place, and restore again", dir)
		}
		return &cluster.OccupiedError{Path: dir, Found: "member"}
	}
	switch _, err := directory.Load(); { // before the backup is read, which may take long
	case from.InPlace && unfinished(err):
	case err == nil:
		return &cluster.OccupiedError{Path: directory.Path, Found: cluster.IdentityFile, Identified: true}
	case !errors.Is(err, cluster.ErrNoIdentity):
		return err
	}
	if err := cmp.Or(cfg.FoundingProblems(), checkTarget(from), refuseDiscovery(&cfg, from)); err != nil {
		return err
	}
	founding, err := cluster.DeriveFounding(join.FoundingFlags(cfg))
	if err != nil {
		return err
	}
	if from.InPlace {
		if err := cmp.Or(directory.RefuseBootstrap(), requireStopped(cfg, from), requireLog(from)); err != nil {
			return err
		}
	}
	from = withZooKeeperDirs(from) // noteReplaced needs them too.
	from.KeyFile = cfg.BackupKeyFile
	m, notes, err := ReadBackup(from)
	if err != nil {
		return err
	}
	if err := cmp.Or(requireZnodesOrLog(from, m.View()), CheckPrefix(m.View(), cfg.TreePrefix)); err != nil {
		return err
	}
	imported, end := m.View().Zxid(), apply.PointOf(m)
	if from.BumpRevision > 0 {
		if at := m.View().Revision(); from.BumpRevision > revisionMax-at {
			return fmt.Errorf("--bump-revision %d is too large: the backup is at revision %d, and 1000000000 is enough", from.BumpRevision, at)
		}
		m.SkipRevisions(from.BumpRevision)
	}
	notes = slices.Concat(notes, warnFollowed(m.View()), warnOneOfMany(from, m.View()))
	state.StartNewCluster(m, founding.Members)
	lock, err := directory.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, err := directory.Load(); from.InPlace && unfinished(err) {
		if err := os.RemoveAll(filepath.Join(directory.Path, cluster.SnapshotFolder)); err != nil {
			return fmt.Errorf("remove what an interrupted import has left: %w", err)
		}
	}
	if err := noteReplaced(directory, cfg, from, imported); err != nil { // Not later: the data could be used without it.
		return err
	}
	id := newIdentity(cfg, cluster.RestoredID(founding.ClusterID, m.Digest()), founding.Self.ID)
	origin := cluster.Origin{Kind: cluster.OriginRestored, Revision: m.View().Revision()}
	if from.InPlace {
		origin.Kind = cluster.OriginTakenOver
	}
	if err := createRestored(directory, id, m, origin); err != nil {
		return err
	}
	fmt.Fprintf(out, "member %s (%x) of the new cluster %x is ready in %s: %s\n", cfg.Name, id.MemberID, id.ClusterID, directory.Path, Describe(m.View()))
	for _, note := range append(notes, noteRestored(&cfg, id)...) {
		fmt.Fprintln(out, note)
	}
	switch n := len(founding.Members); {
	case n > 1 && cfg.ByName(): // okapi zookeeper has no --at.
		fmt.Fprintf(out, "do the same with the same data on all %d servers, then start them\n", n)
	case n > 1 && HasSeries(from.Path) && from.Target.Revision+from.Target.Zxid == 0: // "10m" is another time for each.
		fmt.Fprintf(out, "restore all %d members with %s, then start each one with the server settings of its restore\n", n, backup.AtFlag(end))
	case n > 1:
		fmt.Fprintf(out, "restore all %d members from this backup, then start each one with the server settings of its restore\n", n)
	}
	return nil
}

// warnOneOfMany returns a note if the backup is the data directory of one member of a larger cluster.
func warnOneOfMany(from config.Backup, v state.View) []string {
	n := len(v.Members().Members)
	if n < 2 || !isFolder(from.Path) || HasSeries(from.Path) {
		return nil
	}
	return []string{fmt.Sprintf("warning: this was one of %d members. The others, or the backups, may have later writes: compare them with okapi snapshot status", n)}
}

// refuseDiscovery returns an error if the members of a restored cluster would have to find each other.
func refuseDiscovery(cfg *config.Config, from config.Backup) error {
	if flag := cfg.DiscoveryFlag(); flag != "" && !from.InPlace {
		return fmt.Errorf("a restore cannot use %s, so each member would be a cluster of its own: "+
			"remove the discovery settings, and list all members in --initial-cluster", flag)
	}
	return nil
}

// noteRestored keeps restored data from being taken for an old copy. It may return a warning.
func noteRestored(cfg *config.Config, id cluster.Identity) []string {
	if err := config.NoteRestore(cfg, id); err != nil {
		return []string{"warning: okapi.location is out of date: " + err.Error()}
	}
	return nil
}

// unfinished reports whether a restore into a data directory was interrupted. No data are lost then, because the
// restore only copies them.
func unfinished(err error) bool {
	found := (*cluster.OccupiedError)(nil)
	return errors.As(err, &found) && found.Unfinished
}

// revisionMax is the highest revision with which a cluster may begin. It leaves as many revisions for later writes.
const revisionMax = 1 << 62

// Describe returns what a view contains, as text for users.
func Describe(v state.View) string {
	n := v.Count()
	text := fmt.Sprintf("%d keys and %d leases", n.Keys, n.Leases)
	// Users of etcd need not know about znodes and sessions, so these are left out if there are none.
	if n.Sessions > 0 || n.Nodes > state.SystemNodes {
		text = fmt.Sprintf("%d keys, %d leases, %d znodes and %d sessions", n.Keys, n.Leases, n.Nodes, n.Sessions)
	}
	text += fmt.Sprintf(" at revision %d", v.Revision())
	if at := v.CompactRevision(); at >= 0 {
		text += fmt.Sprintf(", compacted at %d", at)
	}
	if a := v.Auth(); a.Enabled {
		text += fmt.Sprintf("; authentication is on, with %d users", len(a.Users))
	}
	return text
}

// CheckPrefix returns an error if keys would become znodes because they begin with the prefix. Only a cluster without
// settings may have such keys: its data come from elsewhere.
func CheckPrefix(v state.View, prefix string) error {
	if _, settled := v.Settings(); settled {
		return nil
	}
	if key, found := v.KeyInTree(prefix); found {
		return fmt.Errorf("okapi keeps znodes as keys that begin with --tree-prefix %s, and so does the key %q in the backup: "+
			"choose another prefix, the same for all members", prefix, key)
	}
	return nil
}

// warnFollowed returns the note for a restore of a cluster that was following a source.
func warnFollowed(v state.View) []string {
	zooKeeper, etcd := v.Following(), v.FollowedEtcd()
	if etcd.IsGivingBack() {
		return []string{"warning: these data are from a rollback to an etcd, which may lack keys and still takes writes: " +
			"stop that etcd, and any followed ZooKeeper, before clients connect"}
	}
	if !zooKeeper.IsCopy() && !etcd.IsCopy() {
		return nil
	}
	return []string{"warning: the new cluster does not follow the ZooKeeper or etcd that these data were copied from, so a lock can have two holders: " +
		"stop that source before clients connect, or follow it with a new data directory instead. " + follow.AdviceKeepDirectory}
}
