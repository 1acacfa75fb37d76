package sim

import (
	"maps"
	"slices"
)

// When a session or lease must have ended. Its TTL starts again with each sign that its client is alive: a touch at a
// member, a keep-alive, or a command that renews it, whenever that is applied. It also starts again with a new leader.
// How long the report of a touch needed to reach the leader must make no difference.
//
// The time is counted in ticks of the leader: a paused leader ends nothing, and no other member can.

// lateTicks is how many ticks an end may be late, at a leader that has its majority, in addition to lateTrips trips of
// frames. The leader must confirm its leadership and propose the command, frames are lost, and clocks differ.
const (
	lateTicks = 1000 / tickMS
	lateTrips = 6
)

// alive notes that a session or lease has its whole TTL again.
func (m *leaseCheck) alive(id int64) {
	if s := m.sessions[id]; s != nil {
		s.waited = min(s.waited, 0)
	}
}

// newLeader notes that there is a new leader. It gives all sessions and leases their whole TTL and an election timeout.
func (m *leaseCheck) newLeader() {
	for _, s := range m.sessions { // the order makes no difference
		s.waited = -electionTicks
	}
}

// ticked counts a tick of the leader against all living sessions and leases. A leader cannot end any while it lacks a
// majority, transfers its leadership, or has a slow applier. What is late then gets the extra time again, from when the
// leader can. Lost frames can hold up a commit for any time, so such a tick makes nothing later.
func (m *leaseCheck) ticked(n *node) {
	if !n.up || !n.member.Status().Leads || n.member.Status().Term != m.world.check.leaders.newest {
		return
	}
	able := m.world.hasMajority(n) && n.member.Status().Transferee == 0 && max(n.replaysUntil, n.behindUntil) <= m.world.now
	commit := n.member.Status().Commit
	isHeldUp := m.world.cfg.Loss > 0 && commit == m.commit && n.member.Status().Last > commit
	m.commit = commit
	for _, id := range slices.Sorted(maps.Keys(m.sessions)) {
		s := m.sessions[id]
		if !s.exists || s.endedAt != 0 {
			continue
		}
		due := (s.timeoutMS+tickMS-1)/tickMS + 1
		switch {
		case !able:
			s.waited = min(s.waited+1, due)
		case s.waited < due || !isHeldUp:
			s.waited++
		}
		if s.waited > due+lateTicks+lateTrips*m.world.cfg.DelayHi/(tickMS*millisecond) {
			m.world.fail("session or lease %x with TTL %d ms lives %d ticks of the leader after its client was last heard of", id, s.timeoutMS, s.waited)
			return
		}
	}
}

// hasMajority returns whether a leader and a majority of the voters work and can reach each other.
func (w *World) hasMajority(leader *node) bool {
	works := func(m *node) bool {
		return m != nil && m.up && m.pausedUntil <= w.now && max(m.drive.stalledUntil, m.drive.slowUntil) <= w.now &&
			m.member.Status().Last >= leader.applied // one that needs a snapshot may never get it
	}
	speaks := func(id uint64) bool {
		return works(w.node(id)) && !w.net.cut[direction{leader.id, id}] && !w.net.cut[direction{id, leader.id}]
	}
	confs := w.check.quorums.last(2) // the leader may still use the last but one
	return works(leader) && !slices.ContainsFunc(confs, func(at confAt) bool { return !isQuorum(at.conf, speaks) })
}

// staleTouches implements the planted bug StaleTouch: the touches of a member, and the time since which a report must
// be confirmed.
type staleTouches map[int64]int64

// add returns ids and all earlier ones for which no report was confirmed since.
func (s *staleTouches) add(ids []int64, n *node) []int64 {
	if *s == nil {
		*s = make(staleTouches)
	}
	for _, id := range ids {
		(*s)[id] = n.clock().MonotonicMS
	}
	for id, since := range *s { // the raft node sorts them
		if n.member.Status().ConfirmedMS > since {
			delete(*s, id)
		} else if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
