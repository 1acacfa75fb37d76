package join

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// Members with restored data agree on a random cluster id at their first start, as members without data do: see
// cluster.Acceptor. The same backup may be restored twice, and the members of the two clusters must not mix. Restored
// data come from a backup, from an etcd, from a ZooKeeper, or from this member by --force-new-cluster.
//
// The derived id of such a cluster follows from the flags and the data. So only members with the same data agree.
//
// Members without data wait if another member has data. Members with restored data do not: the operator has decided to
// begin with these data, and the cluster of the other member has another id.

// restoredWaits says what a member with restored data waits for while the others do not agree with it.
const restoredWaits = "it bootstraps a new cluster as soon as a majority of the members has started with the same data; " +
	"start them. If they have lost their data, start this member with --force-new-cluster. If they serve other data, " +
	"keep this directory, and start this member with a new --data-dir: it then gets the data from them"

// Restored describes the restored data of a member.
type Restored struct {
	// Identity has the derived cluster id.
	Identity cluster.Identity
	Members  []state.Member
	// Lock is that of the data directory. The caller holds it.
	Lock io.Closer
	// TakenOver says that no operator has chosen the data: they were in the data directory.
	TakenOver bool
	Imported  ImportedData
}

// FoundRestored founds a cluster with the other members that have the same restored data. If they have begun without
// this member, it joins them. It keeps its data, because their cluster has begun with the same data.
func FoundRestored(ctx context.Context, o Options, data Restored) (cluster.Acceptor, error) {
	j := newJoiner(&o)
	j.restored, j.imported, j.takenOver = true, data.Imported, data.TakenOver
	j.directoryID, j.founder.lock = data.Identity.Directory, data.Lock
	j.founding = cluster.Founding{ClusterID: data.Identity.ClusterID, Members: slices.Clone(data.Members)}
	if err := j.founder.load(j.founding.ClusterID, data.Identity.MemberID, data.Identity.Directory); err != nil {
		return cluster.Acceptor{}, err
	}
	// The restored data have the list of members. The flags may lack some of them, so only the addresses there are
	// used.
	j.cfg.AutoJoin, j.cfg.InitialClusterState, j.cfg.InitialCluster = false, config.StateNew, nil
	for i := range j.founding.Members {
		one := &j.founding.Members[i]
		one.Name = cmp.Or(one.Name, o.listedName(one, j.founding.Members), strconv.FormatUint(one.ID, 16))
		j.cfg.InitialCluster = append(j.cfg.InitialCluster, config.Member{Name: one.Name, PeerURLs: o.peerURLs(one)})
		if one.ID == data.Identity.MemberID {
			j.founding.Self, j.cfg.Name, j.cfg.InitialAdvertisePeerURLs = *one, one.Name, one.PeerURLs
		}
	}
	defer j.close()
	if _, _, err := j.askUntilDecided(ctx); err != nil {
		return cluster.Acceptor{}, err
	}
	j.result.Self = j.founder.current().Self
	return j.result, nil
}

// listedName returns the name of a member in the flags. It is for members without a name in the data, such as those of
// an etcd. The result is empty if the flags have no name, or if another member has it.
func (o *Options) listedName(one *state.Member, all []state.Member) string {
	i := slices.IndexFunc(o.Config.InitialCluster, func(c config.Member) bool {
		return slices.ContainsFunc(c.PeerURLs, func(url string) bool { return slices.Contains(one.PeerURLs, url) })
	})
	if i < 0 || slices.ContainsFunc(all, func(other state.Member) bool { return other.Name == o.Config.InitialCluster[i].Name }) {
		return ""
	}
	return o.Config.InitialCluster[i].Name
}

// peerURLs returns the peer URLs of another member: those in the flags, or else those in the data.
func (o *Options) peerURLs(one *state.Member) []string {
	i := slices.IndexFunc(o.Config.InitialCluster, func(c config.Member) bool { return c.Name == one.Name })
	if i >= 0 {
		return o.Config.InitialCluster[i].PeerURLs
	}
	return ResolveNames(&o.Config, one.PeerURLs)
}

// compareRestored changes the answers for a member with restored data. An answer counts only if all of this is true:
//
//   - The other member has begun with the same data.
//   - Its cluster serves and expects this member, or has the derived id.
//   - Its cluster does not know another data directory of this member.
//
// All other answers become those of a member without data, so that this member need not wait for them. But data that
// were taken over never replace a cluster in which this member has run since.
func (j *joiner) compareRestored(all []Answer) {
	hasOtherDirectory := func(id uint64) bool {
		return slices.ContainsFunc(all, func(answer Answer) bool {
			return answer.Err == nil && answer.Status == transport.JoinTaken && answer.Cluster == id
		})
	}
	counts := make([]bool, len(all))
	for i := range all {
		answer := &all[i]
		joins := answer.Status == transport.JoinExpected && answer.Member == j.founding.Self.ID
		counts[i] = answer.derived() == j.founding.ClusterID && (joins || answer.Cluster == j.founding.ClusterID) && !hasOtherDirectory(answer.Cluster) ||
			j.takenOver && answer.Status == transport.JoinTaken && answer.derived() == j.founding.ClusterID
	}
	j.different = nil
	for i := range all {
		if answer := &all[i]; answer.Err == nil && !counts[i] {
			if o, has := otherDataOf(answer); has && o.derived != j.founding.ClusterID && !j.hasDifferentData(answer.From) {
				j.different = append(j.different, o)
			}
			answer.Status, answer.Cluster, answer.Member = transport.JoinFounding, noID, 0
		}
	}
}
