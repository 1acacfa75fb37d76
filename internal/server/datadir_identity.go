package server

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
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// prepareDirectory opens and locks the data directory, if there is one. Before that, it converts the data of an etcd.
// Afterwards it applies --force-new-cluster.
func (m *member) prepareDirectory() (err error) {
	if m.refused != nil {
		return nil // This member joins again, and findIdentity gives it a new identity.
	}
	if err := m.directory.RefuseSharedLog(); err != nil {
		return err
	}
	if err := m.moveIntoMemberFolder(); err != nil {
		return err
	}
	if m.directory.IsRetiring() {
		m.log.Warn("an earlier start was interrupted while it replaced the data, as for --force-new-cluster: this start finishes that if the new data are complete")
	}
	// Data that a crash has left under another name must be found before those of an etcd.
	if err := m.directory.ResumeRetiring(); err != nil {
		return err
	}
	if mayTakeOver(m.directory) || m.hasRestoredEtcd() {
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
	if m.origin, err = m.loadOrigin(); err == nil && m.cfg.ForceNewCluster {
		err = m.forceNew()
	} else if err == nil {
		err = m.refuseUnfinishedForce()
	}
	if err != nil {
		return err
	}
	if err := refuseStale(m.directory); err != nil && !m.rejoinsIfStale(err) {
		if !m.cfg.ForceNewCluster {
			return errors.Join(err, m.noteForce()) // The flag must count again, because it overrules the refusal.
		}
		return err
	}
	return nil
}

// openDirectory locks the data directory, if there is one, and reads the identity of this member from it. The flags for
// the first start then do not matter any more.
func (m *member) openDirectory() (err error) {
	id, err := m.directory.Load()
	occupied := (*cluster.OccupiedError)(nil)
	if errors.As(err, &occupied) && !occupied.Unfinished && !m.directory.IsEmpty(snapshotFolder) {
		occupied.Found = snapshotFolder // The error names okapi's own files before others, such as the data of an etcd.
	}
	switch {
	case errors.Is(err, cluster.ErrNoIdentity):
		return nil
	case err != nil:
		return err
	}
	if err := requireHistory(m.directory); err != nil {
		return err
	}
	lock, err := m.directory.Lock()
	if err != nil {
		return err
	}
	m.identity, m.lock = id, lock
	m.pending, err = m.directory.IsPending(&id)
	return err
}

// findIdentity sets the identity of this member. If the data directory has none, the member joins a cluster that has
// data, or founds one with the others.
func (m *member) findIdentity(ctx context.Context) (err error) {
	if m.tls, err = peerTLS(m.cfg, m.log); err != nil {
		return err
	}
	m.embedded.noteJoining()
	if m.refused != nil {
		return m.rejoin(ctx)
	}
	if err := m.findPods(ctx); err != nil {
		return err
	}
	if err := m.discover(ctx); err != nil {
		return err
	}
	if m.pending {
		if err := m.foundRestored(ctx); err != nil {
			return err
		}
	}
	if m.lock != nil {
		if m.agreed, err = m.directory.LoadAgreed(&m.identity); err != nil {
			return err
		}
		if founding, err := foundedBy(m.cfg, m.agreed.Derived); err == nil && m.cfg.InitialClusterState == config.StateNew {
			m.founding = founding // The first start may have been interrupted, and continues.
		}
		if err := m.refuseSwapped(); err != nil {
			return err
		}
		return m.leaveIfUnused()
	}
	if err := m.cfg.FoundingProblems(); err != nil {
		return err
	}
	j := joiner{network: m.network, tls: m.tls, log: m.log, directoryID: randomBits() | 1, founder: newFounder(m.directory, m.log)}
	j.claimants, j.sawData = m.claimants, len(m.claimants) > 0
	defer j.founder.close()
	clusterID, memberID, err := j.findIdentity(ctx, m)
	m.founding = j.founding
	m.setIdentity(&j, clusterID, memberID)
	return err
}

// setIdentity sets the identity of this member from the result of j.
func (m *member) setIdentity(j *joiner, clusterID, memberID uint64) {
	m.identity, m.agreed = newIdentity(m.cfg, clusterID, memberID), j.result
	if j.founds {
		m.identity.Directory = j.result.Self.Directory
		m.origin.Kind = cluster.OriginEmpty
	}
	m.agreed.Self = cluster.FounderDirectory{Member: memberID, Directory: m.identity.Directory}
}

// founders returns the members of the cluster that this member founds. It returns none if the member joins a cluster,
// and so gets the state from the leader.
func (m *member) founders() []state.Member {
	random := m.agreed.Value.Cluster != m.agreed.Derived
	if m.founding.ClusterID != m.agreed.Derived || m.founding.Self.ID != m.identity.MemberID || random && !m.agreed.Value.Names(m.agreed.Self) {
		return nil
	}
	return m.founding.Founders()
}

func newIdentity(cfg config.Config, clusterID, memberID uint64) cluster.Identity {
	return cluster.Identity{
		ClusterID: clusterID, MemberID: memberID, Directory: randomBits() | 1, Name: cfg.Name, MadeBy: Build().Version,
	}
}

// refuseSwapped refuses to start with the flags of another member of the cluster: two data directories were exchanged,
// or one was copied. The others would stop dialing this member's own address, where an empty server could then serve.
func (m *member) refuseSwapped() error {
	members, _ := replica.ReadMembers(m.directory.FS, m.directory.Path) // openDisk reports the errors.
	if self, _ := members.ByID(m.identity.MemberID); m.cfg.Name != cmp.Or(self.Name, m.identity.Name) {
		if machine, err := m.replayed(); err == nil {
			members = machine.View().Members()
		}
	}
	self, _ := members.ByID(m.identity.MemberID)
	i := slices.IndexFunc(members.Members, func(one state.Member) bool {
		founder := m.founding.ClusterID == m.agreed.Derived && one.ID == m.founding.Self.ID
		named := one.Name == m.cfg.Name && one.Name != cmp.Or(self.Name, m.identity.Name)
		return one.ID != m.identity.MemberID && (founder || named && netaddr.SameURLs(one.PeerURLs, m.cfg.InitialAdvertisePeerURLs))
	})
	switch {
	case i < 0:
		return nil
	case m.cfg.ByName():
		return fmt.Errorf("data directory %s belongs to %s, but the file myid says that this is %s: correct myid, or swap the disks back. Only if the directory is a copy, start with a new --data-dir",
			m.directory.Path, m.identity.Name, m.cfg.Name)
	}
	return fmt.Errorf("data directory %s belongs to member %x (%q), not to member %x (%q) of the same cluster: give each member its own --data-dir. If disks were swapped, swap them back",
		m.directory.Path, m.identity.MemberID, m.identity.Name, members.Members[i].ID, m.cfg.Name)
}

// compareFlags compares the flags for the first start with the data. Most mistakes are only logged: see
// warnOtherCluster too.
func (m *member) compareFlags(members state.Membership) error {
	if m.cfg.ByName() {
		m.servers = m.cfg.InitialCluster
	}
	if len(members.Members) == 1 && m.leftOthers() {
		m.cfg.InitialCluster = slices.DeleteFunc(slices.Clone(m.cfg.InitialCluster), func(one config.Member) bool { return one.Name != m.cfg.Name })
	}
	if err := errors.Join(m.refuseAlone(members), m.noteForce()); err != nil {
		return err
	}
	flags := m.cfg
	flags.InitialCluster = slices.Clone(flags.InitialCluster)
	for i, one := range flags.InitialCluster {
		if one.Name == flags.Name { // It may have moved: the others learn its address from --initial-advertise-peer-urls.
			flags.InitialCluster[i].PeerURLs = flags.InitialAdvertisePeerURLs
		}
	}
	if err := flags.FoundingProblems(); err != nil {
		m.log.Warn("some flags for the first start are wrong: they have no effect now, because this member has data", "reason", err)
	}
	if m.cfg.Name != m.identity.Name {
		m.log.Info("this member had another name before", "name", m.cfg.Name, "former", m.identity.Name)
	}
	return nil
}

// refuseAlone refuses the first start with data that were restored for one server, if the flags name several. If the
// operator has made this mistake on each server, each would serve writes alone. With --auto-join that is right: the
// other members have no data, and join.
func (m *member) refuseAlone(members state.Membership) error {
	if m.cfg.AutoJoin || len(m.cfg.InitialCluster) < 2 || len(members.Members) != 1 || isAsFounded(members, m.agreed.Derived) {
		return nil
	}
	if first, err := m.directory.IsUnfinished(); err != nil || !first {
		return err
	}
	restore := `"okapi snapshot restore" and the names and URLs of all members, as its --help says`
	if m.cfg.ByName() {
		restore = `"okapi zookeeper --import=BACKUP FILE"`
	}
	if dir := config.DataDirOf(m.directory.Path); etcdfile.IsDirectory(dir) {
		return fmt.Errorf("the etcd whose data are in %s was alone, but %s names %d: to go on alone, name only this server; for several, restore a snapshot of that etcd on each with %s",
			dir, m.cfg.RenameFlags("--initial-cluster"), len(m.cfg.InitialCluster), restore)
	}
	return fmt.Errorf("the data in %s were restored for a server that is alone, but %s names %d: restore the backup on each server to a new folder, with %s; "+
		"to go on alone, name only this server", m.directory.Path, m.cfg.RenameFlags("--initial-cluster"), len(m.cfg.InitialCluster), restore)
}
