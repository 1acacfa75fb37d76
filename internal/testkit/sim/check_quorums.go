package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// quorums proves that any quorum of a configuration overlaps any quorum of the next one. It also proves that the voters
// are the same in raft's configuration and in the list of members. It knows which configuration was in force for each
// entry.
type quorums struct {
	world *World
	confs []confAt // in the order of their entries
	// changed is when the first member applied the last of them.
	changed int64
}

// confAt is raft's configuration since an entry.
type confAt struct {
	index uint64
	conf  *raftpb.ConfState
}

// configured notes the configuration that a member has after an entry.
func (q *quorums) configured(index uint64, conf *raftpb.ConfState) {
	if index == 0 {
		return // a joining member knows no configuration yet, and may start before any founder
	}
	last := len(q.confs) - 1
	if last < 0 || q.confs[last].index < index && !slices.Equal(voters(q.confs[last].conf), voters(conf)) {
		if last >= 0 && !overlap(q.confs[last].conf, conf) {
			q.world.fail("a quorum of %v need not meet one of %v, which follows it at entry %d", q.confs[last].conf, conf, index)
		}
		q.confs, q.changed = append(q.confs, confAt{index, conf}), q.world.now
	}
}

// vote checks the voters and learners after an entry that may have changed the members.
func (q *quorums) vote(n *node, members state.Membership) {
	conf := n.applier.Conf()
	if votes := conf.GetVoters(); !slices.Equal(votes, members.Voters()) {
		q.world.fail("at member %d the votes of %v count, but the voters are %v", n.id, votes, members.Voters())
	}
	learners := slices.Concat(conf.GetLearners(), conf.GetLearnersNext())
	slices.Sort(learners)
	if !slices.Equal(learners, members.Learners()) {
		q.world.fail("at member %d raft has the learners %v, but those who do not vote are %v", n.id, learners, members.Learners())
	}
}

// settled checks that no member is still in a joint configuration. Only a leader can leave one. On slow links,
// elections may fail a few times because votes are split. Then settled waits for the next election and for the leader
// to finish the change. It also waits if an operator has just begun one.
func (q *quorums) settled() {
	if q.world.leader() == nil || q.world.now < max(q.world.check.leaders.elected, q.changed)+2*second {
		q.world.after(quietTime/2, q.settled)
		return
	}
	for _, n := range q.world.current() {
		if conf := n.applier.Conf(); n.up && len(conf.GetVotersOutgoing()) > 0 {
			q.world.fail("member %d is still in the midst of a change of members, %v, though nothing harms anybody", n.id, conf)
		}
	}
}

// voters lists the voters of a configuration, then a zero, then the voters of the configuration before it.
func voters(conf *raftpb.ConfState) []uint64 {
	return slices.Concat(conf.GetVoters(), []uint64{0}, conf.GetVotersOutgoing())
}

// confSlack is how many entries may follow a configuration change before the leader has applied it. The configuration
// before may still commit them.
const confSlack = 300

// hold returns whether an entry is durable on a quorum of a configuration that may have committed it.
func (q *quorums) hold(index, term uint64) bool {
	holds := func(id uint64) bool {
		m := q.world.node(id)
		return m != nil && m.log.holds(index, term)
	}
	for i, at := range q.confs {
		past := i+1 < len(q.confs) && q.confs[i+1].index+confSlack < index
		if at.index < index && !past && isQuorum(at.conf, holds) {
			return true
		}
	}
	return false
}

// counts returns whether a member has a vote by the newest configuration in its own log, applied or not.
func (q *quorums) counts(n *node) bool {
	for _, at := range slices.Backward(q.confs) {
		if n.log.holds(at.index, q.world.check.log.applied[at.index].term) {
			return slices.Contains(voters(at.conf), n.id)
		}
	}
	return false
}

// last returns the newest n configurations, or all if there are fewer.
func (q *quorums) last(n int) []confAt { return q.confs[max(0, len(q.confs)-n):] }

// overlap returns whether every quorum of a has a member in common with every quorum of b. It tries each way to divide
// all members into two groups.
func overlap(a, b *raftpb.ConfState) bool {
	ids := slices.Concat(a.GetVoters(), a.GetVotersOutgoing(), b.GetVoters(), b.GetVotersOutgoing())
	slices.Sort(ids)
	ids = slices.Compact(ids)
	for camps := range 1 << len(ids) {
		in := func(id uint64) bool { return camps>>slices.Index(ids, id)&1 == 1 }
		out := func(id uint64) bool { return !in(id) }
		if isQuorum(a, in) && isQuorum(b, out) {
			return false
		}
	}
	return true
}

// isQuorum returns whether the members for which in returns true can decide.
func isQuorum(conf *raftpb.ConfState, in func(uint64) bool) bool {
	decides := func(ids []uint64) bool {
		n := 0
		for _, id := range ids {
			if in(id) {
				n++
			}
		}
		return n > len(ids)/2 || len(ids) == 0
	}
	return decides(conf.GetVoters()) && decides(conf.GetVotersOutgoing())
}
