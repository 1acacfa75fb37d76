package boot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// With --force-new-cluster, a member goes on alone after its cluster has lost its majority for good. It keeps all
// entries on its disk, because those that are not known to be committed may have been acknowledged. It becomes a new
// cluster, so that none of the other members can mix with it if one comes back.
//
// The flag may stay in the settings while other members join. So it counts once, and counts again after a start without
// it.

// forceNew makes this member a cluster of its own, with all its data (--force-new-cluster). The caller has locked the
// data directory.
func (m *startingMember) forceNew() error {
	if m.Directory.Has(cluster.ForcedFolder) {
		m.Log.Warn("--force-new-cluster is ignored, because an earlier start has applied it: remove it from the settings. It counts again after a start without it")
		return nil
	}
	disk, err := readDisk(m.Directory, m.Identity)
	if err != nil {
		return err
	}
	voters, err := disk.ReplayVoters()
	if err := errors.Join(err, disk.Log.Close()); err != nil {
		return err
	}
	machine := disk.Machine
	last, _ := machine.View().Index()
	if err := m.Directory.RefuseShorterLog(&m.Identity, last); err != nil {
		return err
	}
	members := machine.View().Members()
	self, known := members.ByID(m.Identity.MemberID)
	isAlone := known && len(members.Members) == 1 && self.Role == command.Voter
	// The removal of another voter may need that voter to be committed.
	if isAlone && len(voters) <= 1 && RefuseStale(m.Directory) == nil {
		m.Log.Info("--force-new-cluster has nothing to do, because this member is the only one")
		return nil
	}
	if _, settled := machine.View().Settings(); !settled && !known {
		return fmt.Errorf("--force-new-cluster: the data in %s are empty, because this member has never got the data of its cluster: "+
			"start another member with the flag", m.Directory.Path)
	}
	if !known { // it was removed
		self = state.Member{ID: m.Identity.MemberID, Number: 1, Name: m.Config.Name, PeerURLs: m.Config.InitialAdvertisePeerURLs}
	}
	if err := m.requireLostMajority(&members); err != nil {
		return err
	}
	if err := errors.Join(m.requireOwnLog(), m.checkPortsAndFiles()); err != nil {
		return err
	}
	id := m.continueAlone(machine, self)
	former, err := m.replaceData(machine, id)
	if err != nil {
		return err
	}
	m.Identity, m.pending = id, true
	m.Log.Warn("this member has left the others and is a new cluster of its own, because of --force-new-cluster: remove the flag from the settings, and add other members with new data directories; "+
		"do not start the former members with their old data. If nothing is missing, delete the former data of this member",
		"former_members", len(members.Members), "former_data", former, "data", Describe(machine.View()))
	znodes, keys := machine.View().Following(), machine.View().FollowedEtcd()
	if keys.IsGivingBack() {
		m.Log.Warn("these data are from a rollback to an etcd, which may take writes too: see okapi follow status before clients connect")
	}
	if znodes.IsCopy() || keys.IsCopy() && !keys.IsGivingBack() {
		m.Log.Warn("the new cluster still follows its ZooKeeper or etcd. If that is lost too, stop this member, run the command, and start it with the new directory",
			"command", "okapi snapshot restore "+telemetry.ShellWord(m.Config.DataDir)+" --data-dir NEW")
	}
	return nil
}

// continueAlone makes a state that of a new cluster with only this member, and sets m.Origin. It returns the new
// identity.
func (m *startingMember) continueAlone(machine *state.Machine, self state.Member) cluster.Identity {
	self.Role = command.Voter
	machine.ContinueAlone(self)
	id := newIdentity(m.Config, cluster.RestoredID(m.Identity.ClusterID, machine.Digest()), self.ID)
	was := m.replaced()
	if peers, err := m.Directory.OpenPeerDirectories(); err == nil { // A damaged file must not prevent the recovery.
		was.Seen = peers.Seen()
	}
	m.Origin = m.Origin.Forced(was)
	return id
}

// replaced names the cluster that this member leaves. If that is not founded yet, the others can found it without
// this member.
func (m *startingMember) replaced() cluster.Replaced {
	agreed, _ := m.Directory.LoadAgreed(&m.Identity) // A damaged file must not prevent the recovery.
	was := cluster.Replaced{Cluster: m.Identity.ClusterID, By: m.Identity.MemberID, Derived: agreed.Derived}
	if m.pending {
		was.Source = cmp.Or(m.Origin.Source, m.Identity.ClusterID)
	}
	return was
}

// refuseUnfinishedForce refuses a start without --force-new-cluster if the start with it has failed. The former cluster
// may serve again by now, and this member would stop it.
func (m *startingMember) refuseUnfinishedForce() error {
	origin, _ := m.Directory.LoadOrigin() // The caller has read it.
	if first, err := m.Directory.IsUnfinished(); err != nil || !first || origin.Kind != cluster.OriginForced {
		return err
	}
	return errors.New("a start with --force-new-cluster has failed after it had replaced the data. " +
		"To go on with this member alone, stop all others and repeat " +
		"the flag. If the former cluster serves, keep this directory and replace the member (okapi member replace)")
}

// requireOwnLog returns an error if the directory may be a copy, whose link leads to the log of the original. The
// log of an earlier release does not name its directory, so RefuseSharedLog cannot tell.
func (m *startingMember) requireOwnLog() error {
	linked := m.Directory.WALDir().Path
	if own, _ := filepath.Abs(m.Config.WALDir); linked == "" || m.Config.WALDir == "" || own == linked {
		return nil
	}
	return fmt.Errorf("--force-new-cluster: the log of these data is in %s, and not in --wal-dir: "+
		"correct the flag. If the directory is a copy, make it again with cp -aL", linked)
}

// requireLostMajority returns an error if a majority of the voters is up, counting this member. Otherwise, a flag that
// is set on all members would separate them from each other one by one, and each would serve its own data.
func (m *startingMember) requireLostMajority(members *state.Membership) (err error) {
	if m.TLS.Peers, err = certs.ForPeers(m.Config, m.Log); err != nil {
		return err
	}
	var others []config.Member
	voters := 0
	for i := range members.Members {
		one := &members.Members[i]
		if one.Role != command.Voter {
			continue
		}
		voters++
		if one.ID != m.Identity.MemberID {
			others = append(others, config.Member{Name: cmp.Or(one.Name, strconv.FormatUint(one.ID, 16)), PeerURLs: join.ResolveNames(&m.Config, one.PeerURLs)})
		}
	}
	up := map[string]bool{}
	was := m.replaced()
	own := cluster.Report{Cluster: was.Cluster, Derived: was.Derived, Origin: m.Origin}
	for _, answer := range m.AskWithoutJoining(context.Background(), others, cluster.Proposal{Step: cluster.StepReport}) {
		other := answer.Report()
		if other.Origin.ForcedBy(&own) != 0 {
			return fmt.Errorf("--force-new-cluster: %s has made a new cluster with this flag already: start this member without the flag and with a "+
				"new --data-dir, and keep the old one; to go on with its data instead, stop the others first", answer.From)
		}
		if answer.Err == nil && (answer.Cluster == own.Cluster || len(other.Members) > 0 && was.Matches(&other)) {
			up[answer.From] = true
		}
	}
	if len(up) == 0 || 2*(len(up)+voters-len(others)) <= voters {
		return nil
	}
	if err := RefuseStale(m.Directory); err != nil {
		return fmt.Errorf("--force-new-cluster: other members run, and this one lacks their writes: %w", err)
	}
	return fmt.Errorf("--force-new-cluster: the cluster of this member has not lost its majority, because other members run (%s): "+
		"start this member without the flag; to go on with its data alone, stop the others first",
		strings.Join(slices.Sorted(maps.Keys(up)), ", "))
}

// loadOrigin reads how the cluster began. Earlier releases store no origin, but after --force-new-cluster the former
// data name the cluster that was replaced.
func (m *startingMember) loadOrigin() (cluster.Origin, error) {
	origin, err := m.Directory.LoadOrigin()
	if err != nil || origin.Kind != "" {
		return origin, err
	}
	former, err := m.Directory.Sub(cluster.FormerFolder).Load()
	if err == nil && former.MemberID == m.Identity.MemberID && former.ClusterID != m.Identity.ClusterID {
		origin = origin.Forced(cluster.Replaced{Cluster: former.ClusterID, By: former.MemberID})
	}
	return origin, nil
}

// leftOthers reports whether --force-new-cluster has separated this member from the others. Its flags may still name
// them. Former data of a cluster with one member are from an earlier release that has changed its number.
func (m *startingMember) leftOthers() bool {
	return m.Config.ForceNewCluster || m.Origin.Kind == cluster.OriginForced && slices.ContainsFunc(m.Directory.FormerNames(), func(name string) bool {
		members, err := replica.ReadMembers(m.Directory.FS, m.Directory.Sub(name).Path)
		return err != nil || len(members.Members) > 1
	})
}

// noteForce records on the disk whether this start has applied --force-new-cluster.
func (m *startingMember) noteForce() error {
	name := filepath.Join(m.Directory.Path, cluster.ForcedFolder)
	if m.Config.ForceNewCluster {
		return vfs.MakeFolder(m.Directory.FS, name)
	}
	if !exists(name) {
		return nil
	}
	return os.Remove(name)
}
