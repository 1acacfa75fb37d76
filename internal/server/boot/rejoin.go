package boot

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// A cluster may refuse a member for good: it was removed, or its data directory is an old copy. With --auto-join, such
// a member joins again as a new one. So does a removed server of a zoo.cfg, because ZooKeeper's reconfig adds a server
// again without a new data directory.
//
// The member keeps its old data until the cluster has accepted it as a new member, which needs a majority. Until then,
// these may be the only data that are left. So the member founds no cluster, and tells members without data that it has
// data.
//
// Then new data take the place of the old ones. These are kept, unless the member was removed and the cluster confirms
// that it has committed the last entry of the old log. It then has all earlier entries too.

// ErrRefused matches each rejoinReason in errors.Is.
var ErrRefused = errors.New("the cluster refuses this member with its old data")

// rejoinReason is the reason why a member joins again: its cluster has refused it for good.
type rejoinReason struct {
	error
	former cluster.Identity
	others []config.Member // the other members that this one knew
	cfg    config.Config   // with which the refused member ran
}

// Unwrap returns what the cluster said.
func (r *rejoinReason) Unwrap() []error { return []error{ErrRefused, r.error} }

// removedError is the error with which a server of a zoo.cfg ends if it was removed while it served.
type removedError struct{ error }

// Error says what to do.
func (removedError) Error() string {
	return "this server was removed from the ensemble: to have it back, start it again, and add it (reconfig -add of zkCli.sh)"
}

// Unwrap returns what the cluster said.
func (r removedError) Unwrap() error { return r.error }

// AsRejoinReason returns a rejoinReason if this member is to join again. Otherwise it returns the error with which this
// member ends. A member that was removed while it served does not join again by itself: an operator has removed it, and
// can start it again to add it.
func (m *Member) AsRejoinReason(reason error, running *replica.Replica) error {
	removed := errors.Is(reason, replica.ErrRemoved)
	select {
	case <-running.Serving():
		if removed && m.Config.ByName() {
			return removedError{reason}
		}
		if removed {
			return reason
		}
	default:
	}
	r := &rejoinReason{error: reason, former: m.Identity, cfg: m.Config, others: slices.Clone(m.Config.InitialCluster)}
	for _, one := range running.Members().Members {
		if one.ID != m.Identity.MemberID && !slices.Equal(one.PeerURLs, m.Config.InitialAdvertisePeerURLs) {
			r.others = append(r.others, config.Member{Name: strconv.FormatUint(one.ID, 16), PeerURLs: one.PeerURLs})
		}
	}
	r.others = slices.DeleteFunc(r.others, func(one config.Member) bool { return one.Name == m.Config.Name })
	rejoins := m.Config.AutoJoin && (removed || errors.Is(reason, replica.ErrDirectoryRefused)) || m.Config.ByName() && removed
	if !rejoins || len(r.others) == 0 {
		return reason
	}
	return r
}

// rejoin waits until the cluster has accepted the refused member as a new one.
func (m *startingMember) rejoin(ctx context.Context) error {
	found, err := join.Again(ctx, m.joinOptions(), m.Earlier.refused.former, m.Earlier.refused.others)
	m.setIdentity(&found)
	return err
}

// makeDirectory makes the data directory of a new member, and locks it. It does nothing for a member that has one.
func (m *startingMember) makeDirectory() (err error) {
	if m.lock != nil {
		return nil
	}
	if m.lock, err = m.Directory.Lock(); err != nil {
		return err
	}
	if err := noteReplaced(m.Directory, m.Config, config.Backup{}, 0); err != nil {
		return err
	}
	if m.Earlier.refused == nil {
		return m.create(m.Directory)
	}
	if now, err := m.Directory.Load(); err != nil || now.Directory != m.Earlier.refused.former.Directory {
		return join.ErrDataAppeared // The directory was not locked while this member waited.
	}
	if errors.Is(m.Earlier.refused, replica.ErrRemoved) && m.clusterHasOldLog() {
		return m.Directory.Discard(m.create)
	}
	former, err := m.Directory.Replace(m.create)
	if err == nil {
		m.Log.Warn("this member has joined again and keeps its old data: delete them if nothing is missing", "data", former)
	}
	return err
}

// clusterHasOldLog reports whether another member confirms the last entry of the refused member. A removal alone is no
// proof: the others may have come back from older copies, and have removed the only member with later writes.
func (m *startingMember) clusterHasOldLog() bool {
	disk, err := readDisk(m.Directory, m.Earlier.refused.former)
	if err != nil {
		return false
	}
	defer disk.Log.Close()
	var last cluster.EntryID
	for first, index := disk.Log.Bounds(); index >= first && last.Hash == 0 && err == nil; index-- {
		last, err = EntryID(disk.Log, index)
	}
	return last.Hash != 0 && slices.ContainsFunc(m.AskWithoutJoining(context.Background(), m.Earlier.refused.others, last.Question()),
		func(a join.Answer) bool {
			return a.Cluster == m.Earlier.refused.former.ClusterID && a.Report().HasEntry
		})
}

// create makes a data directory of this member.
func (m *startingMember) create(d cluster.Directory) error {
	return d.CreateWith(m.Identity, func() error { return errors.Join(d.SaveOrigin(m.Origin), d.SaveAcceptor(m.Agreed)) })
}

// EntryID identifies an entry of the log.
func EntryID(log *wal.Log, index uint64) (cluster.EntryID, error) {
	entries, err := log.Entries(index, index+1, math.MaxUint64)
	if err != nil {
		return cluster.EntryID{}, err
	}
	return cluster.NewEntryID(index, entries[0].GetTerm(), entries[0].GetData()), nil
}
