package boot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/pods"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// prepareDirectory opens and locks the data directory, if there is one. Before that, it converts the data of an etcd.
// Afterwards it applies --force-new-cluster.
func (m *startingMember) prepareDirectory() (err error) {
	if m.Earlier.refused != nil {
		return nil // This member joins again, and findIdentity gives it a new identity.
	}
	if err := cmp.Or(m.Directory.RefuseSharedLog(), m.refuseOtherCommand()); err != nil {
		return err
	}
	if err := config.NoteLocation(&m.Config); err != nil {
		m.Log.Warn("dataDir is not writable, so okapi cannot notice a changed dataLogDir: if you change it, move the directory okapi along", "error", err)
	}
	if err := m.moveIntoMemberFolder(); err != nil {
		return err
	}
	if m.Directory.IsRetiring() {
		m.Log.Warn("an earlier start was interrupted while it replaced the data, as for --force-new-cluster: this start finishes that if the new data are complete")
	}
	// Data that a crash has left under another name must be found before those of an etcd.
	if err := m.Directory.ResumeRetiring(); err != nil {
		return err
	}
	if mayTakeOver(m.Directory) || m.hasRestoredEtcd() {
		if err := m.takeOver(); err != nil {
			return err
		}
	}
	if err := m.openDirectory(); err != nil || m.lock == nil {
		return err
	}
	if err := errors.Join(m.requireEtcdUnchanged(), m.requireZooKeeperUnchanged()); err != nil {
		return err
	}
	if err := m.updateImportNote(); err != nil { // A member must start on a full disk.
		m.Log.Warn("okapi.imported is out of date, so okapi may not notice that ZooKeeper has run again: free disk space, and restart", "error", err)
	}
	if m.Origin, err = m.loadOrigin(); err == nil && m.Config.ForceNewCluster {
		err = m.forceNew()
	} else if err == nil {
		err = m.refuseUnfinishedForce()
	}
	if err != nil {
		return err
	}
	if err := RefuseStale(m.Directory); err != nil && !m.RejoinsIfStale(err) {
		if !m.Config.ForceNewCluster {
			return errors.Join(err, m.noteForce()) // The flag must count again, because it overrules the refusal.
		}
		return err
	}
	return nil
}

// openDirectory locks the data directory, if there is one, and reads the identity of this member from it. The flags for
// the first start then do not matter any more.
func (m *startingMember) openDirectory() (err error) {
	id, err := m.Directory.Load()
	occupied := (*cluster.OccupiedError)(nil)
	if errors.As(err, &occupied) && !occupied.Unfinished && !m.Directory.IsEmpty(cluster.SnapshotFolder) {
		occupied.Found = cluster.SnapshotFolder // The error names okapi's own files before others, such as the data of an etcd.
	}
	switch {
	case errors.Is(err, cluster.ErrNoIdentity):
		return nil
	case err != nil:
		return err
	}
	if err := requireHistory(m.Directory); err != nil {
		return err
	}
	lock, err := m.Directory.Lock()
	if err != nil {
		return err
	}
	m.Identity, m.lock = id, lock
	m.pending, err = m.Directory.IsPending(&id)
	return err
}

// findIdentity sets the identity of this member. If the data directory has none, the member joins a cluster that has
// data, or founds one with the others.
func (m *startingMember) findIdentity(ctx context.Context) (err error) {
	if m.TLS.Peers, err = certs.ForPeers(m.Config, m.Log); err != nil {
		return err
	}
	if m.onJoin != nil {
		m.onJoin()
	}
	if m.Earlier.refused != nil {
		return m.rejoin(ctx)
	}
	leavingPods, err := m.findPods(ctx)
	if err != nil {
		return err
	}
	if m.lock == nil || m.Directory.IsEmpty(cluster.SnapshotFolder) { // An interrupted first start has an identity.
		if err := join.Discover(ctx, &m.Config, m.Log); err != nil {
			return err
		}
	}
	if m.pending {
		if err := m.foundRestored(ctx); err != nil {
			return err
		}
	}
	if m.lock != nil {
		if m.Agreed, err = m.Directory.LoadAgreed(&m.Identity); err != nil {
			return err
		}
		if founding, err := join.FoundedBy(m.Config, m.Agreed.Derived); err == nil && m.Config.InitialClusterState == config.StateNew {
			m.Founding = founding // The first start may have been interrupted, and continues.
		}
		if err := m.refuseSwapped(); err != nil {
			return err
		}
		return m.leaveIfUnused()
	}
	if err := m.Config.FoundingProblems(); err != nil {
		return err
	}
	found, err := join.Find(ctx, m.joinOptions(), m.Earlier.claimants, leavingPods)
	m.Founding, m.Config.InitialCluster = found.Founding, found.Listed
	m.setIdentity(&found)
	return err
}

// findPods sets --initial-cluster to the pods of the StatefulSet, unless the first start of this member has finished.
func (m *startingMember) findPods(ctx context.Context) (leaving []config.Member, err error) {
	if m.Config.StatefulSet == "" {
		return nil, nil
	}
	if m.lock != nil {
		if unfinished, err := m.Directory.IsUnfinished(); !unfinished {
			return nil, err
		}
	}
	m.Config.InitialCluster, leaving, err = pods.Find(ctx, &m.Config, m.Log)
	return leaving, err
}

func (m *startingMember) setIdentity(found *join.Result) {
	m.Identity, m.Agreed = newIdentity(m.Config, found.ClusterID, found.MemberID), found.Agreed
	if found.Founds {
		m.Identity.Directory = found.Agreed.Self.Directory
		m.Origin.Kind = cluster.OriginEmpty
	}
	m.Agreed.Self = cluster.FounderDirectory{Member: found.MemberID, Directory: m.Identity.Directory}
}

// Founders returns the members of the cluster that this member founds. It returns none if the member joins a cluster,
// and so gets the state from the leader.
func (m *Member) Founders() []state.Member {
	random := m.Agreed.Value.Cluster != m.Agreed.Derived
	if m.Founding.ClusterID != m.Agreed.Derived || m.Founding.Self.ID != m.Identity.MemberID || random && !m.Agreed.Value.Names(m.Agreed.Self) {
		return nil
	}
	return m.Founding.Founders()
}

func newIdentity(cfg config.Config, clusterID, memberID uint64) cluster.Identity {
	return cluster.Identity{
		ClusterID: clusterID, MemberID: memberID, Directory: cluster.RandomID() | 1, Name: cfg.Name, MadeBy: version.Build().Version,
	}
}

// refuseSwapped refuses to start with the flags of another member of the cluster: two data directories were exchanged,
// or one was copied. The others would stop dialing this member's own address, where an empty server could then serve.
func (m *startingMember) refuseSwapped() error {
	members, _ := replica.ReadMembers(m.Directory.FS, m.Directory.Path) // openDisk reports the errors.
	if self, _ := members.ByID(m.Identity.MemberID); m.Config.Name != cmp.Or(self.Name, m.Identity.Name) {
		if machine, err := m.replayed(); err == nil {
			members = machine.View().Members()
		}
	}
	self, _ := members.ByID(m.Identity.MemberID)
	i := slices.IndexFunc(members.Members, func(one state.Member) bool {
		founder := m.Founding.ClusterID == m.Agreed.Derived && one.ID == m.Founding.Self.ID
		named := one.Name == m.Config.Name && one.Name != cmp.Or(self.Name, m.Identity.Name)
		return one.ID != m.Identity.MemberID && (founder || named && netaddr.SameURLs(one.PeerURLs, m.Config.InitialAdvertisePeerURLs))
	})
	switch {
	case i < 0:
		return nil
	case m.Config.ByName():
		return fmt.Errorf("data directory %s belongs to %s, but the file myid says that this is %s: "+
			"correct myid, or swap the disks back. Only if the directory is a copy, start with a new --data-dir",
			m.Directory.Path, m.Identity.Name, m.Config.Name)
	}
	return fmt.Errorf("data directory %s belongs to member %x (%q), not to member %x (%q) of the same cluster: "+
		"give each member its own --data-dir. If disks were swapped, swap them back",
		m.Directory.Path, m.Identity.MemberID, m.Identity.Name, members.Members[i].ID, m.Config.Name)
}

// compareFlags compares the flags for the first start with the data. Most mistakes are only logged: see
// warnOtherCluster too.
func (m *startingMember) compareFlags(members state.Membership) error {
	if m.Config.ByName() {
		m.Servers = m.Config.InitialCluster
	}
	if len(members.Members) == 1 && m.leftOthers() {
		m.Config.InitialCluster = slices.DeleteFunc(slices.Clone(m.Config.InitialCluster), func(one config.Member) bool { return one.Name != m.Config.Name })
	}
	if err := errors.Join(m.refuseAlone(members), m.noteForce()); err != nil {
		return err
	}
	flags := m.Config
	flags.InitialCluster = slices.Clone(flags.InitialCluster)
	for i, one := range flags.InitialCluster {
		if one.Name == flags.Name { // It may have moved: the others learn its address from --initial-advertise-peer-urls.
			flags.InitialCluster[i].PeerURLs = flags.InitialAdvertisePeerURLs
		}
	}
	if err := flags.FoundingProblems(); err != nil {
		m.Log.Warn("some flags for the first start are wrong: they have no effect now, because this member has data", "reason", err)
	}
	if m.Config.Name != m.Identity.Name {
		m.Log.Info("this member had another name before", "name", m.Config.Name, "former", m.Identity.Name)
	}
	return nil
}

// refuseAlone refuses the first start with data that were restored for one server, if the flags name several. If the
// operator has made this mistake on each server, each would serve writes alone. With --auto-join and a list of
// members that is right: the others have no data, and join.
func (m *startingMember) refuseAlone(members state.Membership) error {
	namesOthers := !m.Config.AutoJoin && len(m.Config.InitialCluster) > 1 && !join.IsAsFounded(members, m.Agreed.Derived)
	discovers := m.Config.DiscoveryFlag() != "" && m.Origin.Kind == cluster.OriginRestored
	if len(members.Members) != 1 || !namesOthers && !discovers {
		return nil
	}
	if first, err := m.Directory.IsUnfinished(); err != nil || !first {
		return err
	}
	if discovers {
		return fmt.Errorf("the data in %s were restored for a server that is alone, but %s is set: restore the backup on each server to a new directory, "+
			"with all members in --initial-cluster; to go on alone, remove the discovery settings", m.Directory.Path, m.Config.DiscoveryFlag())
	}
	restore := `"okapi snapshot restore" and the names and URLs of all members, as its --help says`
	if m.Config.ByName() {
		restore = `"okapi zookeeper --import=BACKUP FILE"`
	}
	if dir := config.DataDirOf(m.Directory.Path); etcdfile.IsDirectory(dir) {
		return fmt.Errorf("the etcd whose data are in %s was alone, but %s names %d: "+
			"to go on alone, name only this server; for several, restore a snapshot of that etcd on each with %s",
			dir, m.Config.RenameFlags("--initial-cluster"), len(m.Config.InitialCluster), restore)
	}
	return fmt.Errorf("the data in %s were restored for a server that is alone, but %s names %d: restore the backup on each server to a new directory, with %s; "+
		"to go on alone, name only this server", m.Directory.Path, m.Config.RenameFlags("--initial-cluster"), len(m.Config.InitialCluster), restore)
}
