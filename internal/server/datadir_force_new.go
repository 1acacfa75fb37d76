package server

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
func (m *member) forceNew() error {
	if m.directory.Has(cluster.ForcedFolder) {
		m.log.Warn("--force-new-cluster is ignored, because an earlier start has applied it: remove it from the settings. It counts again after a start without it")
		return nil
	}
	machine, err := m.replayed()
	if err != nil {
		return err
	}
	members := machine.View().Members()
	self, known := members.ByID(m.identity.MemberID)
	if known && len(members.Members) == 1 && self.Role == command.Voter && refuseStale(m.directory) == nil {
		m.log.Info("--force-new-cluster has nothing to do, because this member is the only one")
		return nil
	}
	if _, settled := machine.View().Settings(); !settled && !known {
		return fmt.Errorf("--force-new-cluster: the data in %s are empty, because this member has never got the data of its cluster: start another member with the flag", m.directory.Path)
	}
	if !known { // it was removed
		self = state.Member{ID: m.identity.MemberID, Number: 1, Name: m.cfg.Name, PeerURLs: m.cfg.InitialAdvertisePeerURLs}
	}
	if err := m.requireLostMajority(&members); err != nil {
		return err
	}
	if err := errors.Join(m.requireOwnLog(), m.checkPortsAndFiles()); err != nil {
		return err
	}
	self.Role = command.Voter
	machine.ContinueAlone(self)
	id := newIdentity(m.cfg, cluster.RestoredID(m.identity.ClusterID, machine.Digest()), self.ID)
	var seen map[uint64]cluster.SeenStart
	if peers, err := m.directory.OpenPeerDirectories(); err == nil { // A damaged file must not prevent the recovery.
		seen = peers.Seen()
	}
	m.origin = m.origin.Forced(&m.identity, seen)
	former, err := m.replaceData(machine, id)
	if err != nil {
		return err
	}
	m.identity, m.pending = id, true
	m.log.Warn("this member has left the others and is a new cluster of its own, because of --force-new-cluster: remove the flag from the settings, and add other members with new data directories; "+
		"do not start the former members with their old data. If nothing is missing, delete the former data of this member",
		"former_members", len(members.Members), "former_data", former, "data", describe(machine.View()))
	znodes, keys := machine.View().Following(), machine.View().FollowedEtcd()
	if znodes.IsCopy() || keys.IsCopy() {
		m.log.Warn("the new cluster still follows its ZooKeeper or etcd. If that is lost too, stop this member, run the command, and start it with the new directory",
			"command", "okapi snapshot restore "+telemetry.ShellWord(m.cfg.DataDir)+" --data-dir NEW")
	}
	return nil
}

// refuseUnfinishedForce refuses a start without --force-new-cluster if the start with it has failed. The former cluster
// may serve again by now, and this member would stop it.
func (m *member) refuseUnfinishedForce() error {
	origin, _ := m.directory.LoadOrigin() // The caller has read it.
	if first, err := m.directory.IsUnfinished(); err != nil || !first || origin.Kind != cluster.OriginForced {
		return err
	}
	return errors.New("a start with --force-new-cluster has failed after it had replaced the data. To go on with this member alone, stop all others and repeat " +
		"the flag. If the former cluster serves, keep this directory and replace the member (okapi member replace)")
}

// requireOwnLog returns an error if the directory may be a copy, whose link leads to the log of the original. The
// log of an earlier release does not name its directory, so RefuseSharedLog cannot tell.
func (m *member) requireOwnLog() error {
	linked := m.directory.WALDir().Path
	if own, _ := filepath.Abs(m.cfg.WALDir); linked == "" || m.cfg.WALDir == "" || own == linked {
		return nil
	}
	return fmt.Errorf("--force-new-cluster: the log of these data is in %s, and not in --wal-dir: correct the flag. If the directory is a copy, make it again with cp -aL", linked)
}

// requireLostMajority returns an error if a majority of the voters is up, counting this member. Otherwise, a flag that
// is set on all members would separate them from each other one by one, and each would serve its own data.
func (m *member) requireLostMajority(members *state.Membership) (err error) {
	if m.tls, err = peerTLS(m.cfg, m.log); err != nil {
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
		if one.ID != m.identity.MemberID {
			others = append(others, config.Member{Name: cmp.Or(one.Name, strconv.FormatUint(one.ID, 16)), PeerURLs: reached(&m.cfg, one.PeerURLs)})
		}
	}
	up := map[string]bool{}
	for _, answer := range m.askWithoutJoining(context.Background(), others, cluster.Proposal{Step: cluster.StepReport}) {
		if answer.report().Origin.ForcedBy(m.identity.ClusterID) != 0 {
			return fmt.Errorf("--force-new-cluster: %s has made a new cluster with this flag already: start this member without the flag and with a "+
				"new --data-dir, and keep the old one; to go on with its data instead, stop the others first", answer.from)
		}
		if answer.err == nil && answer.Cluster == m.identity.ClusterID {
			up[answer.from] = true
		}
	}
	if len(up) == 0 || 2*(len(up)+voters-len(others)) <= voters {
		return nil
	}
	if err := refuseStale(m.directory); err != nil {
		return fmt.Errorf("--force-new-cluster: other members run, and this one lacks their writes: %w", err)
	}
	return fmt.Errorf("--force-new-cluster: the cluster of this member has not lost its majority, because other members run (%s): start this member without the flag; to go on with its data alone, stop the others first",
		strings.Join(slices.Sorted(maps.Keys(up)), ", "))
}

// loadOrigin reads how the cluster began. Earlier releases store no origin, but after --force-new-cluster the former
// data name the cluster that was replaced.
func (m *member) loadOrigin() (cluster.Origin, error) {
	origin, err := m.directory.LoadOrigin()
	if err != nil || origin.Kind != "" {
		return origin, err
	}
	former, err := m.directory.Sub(cluster.FormerFolder).Load()
	if err == nil && former.MemberID == m.identity.MemberID && former.ClusterID != m.identity.ClusterID {
		origin = origin.Forced(&former, nil)
	}
	return origin, nil
}

// leftOthers reports whether --force-new-cluster has separated this member from the others. Its flags may still name
// them. Former data of a cluster with one member are from an earlier release that has changed its number.
func (m *member) leftOthers() bool {
	return m.cfg.ForceNewCluster || m.origin.Kind == cluster.OriginForced && slices.ContainsFunc(m.directory.FormerNames(), func(name string) bool {
		members, err := replica.ReadMembers(m.directory.FS, m.directory.Sub(name).Path)
		return err != nil || len(members.Members) > 1
	})
}

// noteForce records on the disk whether this start has applied --force-new-cluster.
func (m *member) noteForce() error {
	name := filepath.Join(m.directory.Path, cluster.ForcedFolder)
	if m.cfg.ForceNewCluster {
		return vfs.MakeFolder(m.directory.FS, name)
	}
	if !exists(name) {
		return nil
	}
	return os.Remove(name)
}
