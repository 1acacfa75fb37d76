package sim

import (
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// electionCrashes ends processes while their disks have yet to store a term or a vote. It starts them again before any
// member notices, so frames of the ended process are still in flight. It has its own random source; see
// diskClockFaults.
type electionCrashes struct {
	world *World
	rng   *rand.Rand
}

func newElectionCrashes(w *World) *electionCrashes {
	return &electionCrashes{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x756e74696d656c79))}
}

// syncTime returns how long a member's disk needs to store a batch. If the batch has a new term or vote, the sync may
// take longer than the election, and the process may end meanwhile.
func (u *electionCrashes) syncTime(n *node, batch []*consensus.Append) int64 {
	usual := n.drive.syncTime()
	vote, new := n.promises(batch)
	if u.world.healed || !new || u.rng.Float64() >= u.world.cfg.ElectionCrash {
		return usual
	}
	slow := 20*millisecond + u.rng.Int64N(100*millisecond) + 6*u.world.cfg.DelayHi
	switch {
	case vote == n.id && u.rng.IntN(4) > 0: // it may lead before the sync ends
	case vote != n.id && u.rng.IntN(4) > 0: // most voters must vote, or there is no leader
		return usual
	default:
		u.crash(n, slow)
	}
	return max(usual, slow)
}

// elected ends a new leader, sometimes before all members know of it. If a member leads before its disk has stored the
// term, which must not happen, it is always ended.
func (u *electionCrashes) elected(n *node) {
	early := u.world.cfg.ElectionCrash > 0 && u.world.check.leaders.promised[n.id].Term < n.member.Status().Term
	if !u.world.healed && (early || u.rng.Float64() < u.world.cfg.ElectionCrash) {
		u.crash(n, u.world.cfg.DelayHi)
	}
}

// promoted ends all processes soon after members have got votes, when some have entries that others lack. Some members
// are then slow to apply their logs, and do not know of the change yet when a candidate asks for their votes.
func (u *electionCrashes) promoted() {
	if w := u.world; w.cfg.ElectionCrash > 0 && u.rng.IntN(4) > 0 {
		w.after(u.rng.Int64N(second/2), func() { u.crashAll(w.now + second) })
	}
}

// crashAll ends all processes as soon as entries are in flight, or at the time latest.
func (u *electionCrashes) crashAll(latest int64) {
	w := u.world
	leader := w.leader()
	switch {
	case w.healed:
		return
	case w.now < latest && (leader == nil || leader.log.last < leader.member.Status().Commit+2):
		w.after(millisecond, func() { u.crashAll(latest) })
		return
	}
	for _, n := range w.nodes {
		if !n.up {
			continue
		}
		n.crashFor(u.rng.Int64N(second / 2))
		if u.rng.IntN(2) == 0 {
			n.replaysUntil = w.now + 4*second + u.rng.Int64N(4*second)
		}
	}
}

// crash ends a process within a time. It restarts at once.
func (u *electionCrashes) crash(n *node, within int64) {
	n.later(u.rng.Int64N(within), func() { n.crashFor(u.rng.Int64N(20 * millisecond)) })
}

// promises returns the vote in a batch, and whether the vote or the term is new to the disk.
func (n *node) promises(batch []*consensus.Append) (vote uint64, new bool) {
	stored := n.world.check.leaders.promised[n.id]
	for _, a := range batch {
		if a.Hard != nil && (a.Hard.GetTerm() != stored.Term || a.Hard.GetVote() != stored.Vote) {
			vote, new = a.Hard.GetVote(), true
		}
	}
	return vote, new
}
