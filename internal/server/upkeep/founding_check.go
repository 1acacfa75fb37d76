package upkeep

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Founders may lose their disks before the new cluster has its first leader. If a majority of the data directories is
// lost, the cluster can never serve. The founders that are left have no data yet. Each of them asks the others. If too
// many take part in another founding, it gives up its data directory, and founds a cluster with them again.
//
// The same happens if the number of pods of a --statefulset changes during the founding. The new number gives another
// derived id, and a founder that has not begun forgets what it has promised under the former one. That is safe, because
// each data directory begins one founding, and each founding has a random id. A founder that has begun without the
// others then gives up too.

// questionInterval is the time between two rounds of questions to other members.
const questionInterval = 5 * time.Second

// runFoundingCheck asks the other founders whether they have lost their data, until the cluster has its first leader.
// It returns ErrCannotServe if the cluster can never have one. It reads the list of founders from the state, because
// the flags may have changed since the first start.
func (m *Member) runFoundingCheck(core context.Context) error {
	founders := m.replica.Members()
	if !m.Agreed.Value.Names(m.Agreed.Self) || len(founders.Members) < 2 || !join.IsAsFounded(founders, m.Agreed.Derived) {
		return nil
	}
	for logged := (time.Time{}); ; {
		wait.Sleep(core, questionInterval)
		status := m.replica.Status()
		if core.Err() != nil || status.Last > 1 {
			return nil
		}
		switch {
		case status.Leader != 0 || !m.Agreed.CannotServe(founders.Voters(), m.askFounders(core, founders.Members)):
		case m.canFoundAgain():
			return boot.ErrCannotServe
		case time.Since(logged) > join.ReminderInterval:
			logged = time.Now()
			m.Log.Warn(m.Config.RenameFlags("this member cannot bootstrap its cluster again automatically, because its flags have changed: start it with a new --data-dir, "+
				"--initial-cluster-state new, and the same --initial-cluster as the others"), "reason", boot.ErrCannotServe)
		}
	}
}

// canFoundAgain reports whether this member founds a cluster with the same founders if it starts without data. With
// other flags, it could found one alone.
func (m *Member) canFoundAgain() bool {
	discovers := m.Config.StatefulSet != "" || m.Config.DiscoveryFlag() != "" // Then only a start without data finds the founders.
	return m.Config.InitialClusterState == config.StateNew && (discovers || m.Founding.ClusterID == m.Agreed.Derived)
}

// askFounders returns the states of the other founders.
func (m *Member) askFounders(ctx context.Context, founders []state.Member) (known []cluster.Acceptor) {
	var others []config.Member
	for i := range founders {
		if one := &founders[i]; one.ID != m.Identity.MemberID {
			others = append(others, config.Member{PeerURLs: join.ResolveNames(&m.Config, one.PeerURLs)})
		}
	}
	all := m.AskWithoutJoining(ctx, others, cluster.Proposal{Step: cluster.StepRead})
	for i := range all {
		known = append(known, all[i].Acceptor())
	}
	return known
}
