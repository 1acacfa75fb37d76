package sim

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// nodesMax is the largest number of machines in a run, with those that have left.
const nodesMax = 11

// changeMembers proposes one membership change, sensible or not. Machines for new members start some time later,
// whatever the outcome of the change: an operator does not wait either.
//
// While a data directory is damaged, there are no other changes. Taking a vote away could then leave two voters, one of
// them lost.
func (w *World) changeMembers(n *node) {
	if len(w.dataDamage.unrepaired) > 0 {
		return
	}
	list := w.drawChange(n.member.Status().Members)
	w.note("n%d is asked to change members: %v", n.id, list)
	w.changing++
	n.propose(command.Caller{}, &command.ChangeMembers{Changes: list}, func(r state.Result, err error) {
		w.note("changing members %v: %v %v %s", list, r.Code, err, r.Detail)
		w.after(clientTimeout, func() { w.changing-- }) // a change with an unknown outcome may still happen
		if err == nil {
			w.crossed.changed(list, r.Code)
		}
		if err == nil && r.Code == state.OK {
			w.check.changed++
			if slices.ContainsFunc(list, givesVote) {
				w.electionCrashes.promoted()
			}
		}
	})
}

// givesVote returns whether a member has a vote after a change.
func givesVote(c command.MemberChange) bool {
	return c.Action != command.RemoveMember && c.Role == command.Voter
}

// drawChange draws a change. Many changes give and take votes at once.
func (w *World) drawChange(ms state.Membership) []command.MemberChange {
	some := func(ids []uint64) uint64 {
		if len(ids) == 0 {
			return 1
		}
		return ids[w.rng.IntN(len(ids))]
	}
	remove := func(id uint64) command.MemberChange {
		return command.MemberChange{Action: command.RemoveMember, ID: id}
	}
	role := func(id uint64, role command.Role) command.MemberChange {
		return command.MemberChange{Action: command.SetRole, ID: id, Role: role}
	}
	voter, learner := some(ms.Voters()), some(ms.Learners())
	anyMember := some(append(slices.Clone(ms.Voters()), ms.Learners()...))
	switch w.rng.IntN(14) {
	case 0, 1:
		return []command.MemberChange{w.addition(command.Learner)}
	case 2:
		return []command.MemberChange{w.addition(command.Role(w.rng.IntN(3)))}
	case 3, 4:
		return []command.MemberChange{role(learner, command.Voter)}
	case 5:
		return []command.MemberChange{remove(anyMember)}
	case 6:
		return []command.MemberChange{remove(anyMember), w.addition(command.Learner)}
	case 7:
		return []command.MemberChange{role(voter, command.Observer)}
	case 8, 9:
		return []command.MemberChange{role(voter, command.Observer), role(learner, command.Voter)}
	case 10, 11:
		return []command.MemberChange{remove(voter), role(learner, command.Voter)}
	case 12:
		return []command.MemberChange{remove(voter), w.addition(command.Voter)}
	}
	var all []command.MemberChange
	for _, id := range ms.Voters() {
		if w.chance(0.4) {
			all = append(all, role(id, command.Observer))
		}
	}
	for _, id := range ms.Learners() {
		if w.chance(0.7) {
			all = append(all, role(id, command.Voter))
		}
	}
	if len(all) == 0 {
		all = append(all, role(voter, command.Voter))
	}
	return all
}

// addition adds a member on a new machine. When there are enough machines, it returns a change that is not possible.
func (w *World) addition(role command.Role) command.MemberChange {
	id := uint64(len(w.nodes) + 1)
	if id > nodesMax {
		return command.MemberChange{Action: command.AddMember, ID: 1}
	}
	n := newNode(w, id)
	w.nodes = append(w.nodes, n)
	w.after(w.between(0, 3*second), func() {
		if !n.up && !n.left {
			n.start()
		}
	})
	return command.MemberChange{Action: command.AddMember, ID: id, Role: role, PeerURLs: []string{peerURL(id)}}
}

// joinEarly adds a learner or an observer soon after the start, and tries until that has succeeded. The random
// membership changes come later, and most of their learners get a vote. The new member brings its number, as when a
// ZooKeeper client adds members.
func (w *World) joinEarly() {
	added := w.addition(command.Learner + command.Role(w.rng.IntN(2)))
	added.Number = added.ID
	w.joins(added)
}

func (w *World) joins(added command.MemberChange) {
	again := func() { w.after(w.between(100*millisecond, second), func() { w.joins(added) }) }
	n := w.nodes[w.rng.IntN(w.cfg.Members)]
	switch {
	case w.healed:
	case !n.up || !n.serving:
		again()
	default:
		n.propose(command.Caller{}, &command.ChangeMembers{Changes: []command.MemberChange{added}}, func(r state.Result, err error) {
			w.note("member %d joins as %v: %v %v", added.ID, added.Role, r.Code, err)
			if err == nil && r.Code == state.OK && givesVote(added) {
				w.electionCrashes.promoted()
			}
			switch {
			case err != nil || r.Code != state.OK && r.Code != state.MemberExists && added.Action == command.AddMember:
				again()
			case added.Action == command.AddMember && added.Role == command.Learner && w.chance(0.8):
				w.joins(command.MemberChange{Action: command.SetRole, ID: added.ID, Role: command.Voter})
			case r.Code == state.NotCaughtUp:
				again()
			}
		})
	}
}

// linksTo returns the set of members to link with.
func linksTo(members []state.Member) map[uint64]bool {
	links := make(map[uint64]bool)
	for _, m := range members {
		links[m.ID] = true
	}
	return links
}

// admits returns whether a member accepts frames from another one. As in production, a member accepts one that it does
// not know yet, and tells a removed one that it was removed.
func (n *network) admits(to, from *node) bool {
	if !to.up || to.links[from.id] {
		return to.up && n.handshake(to, from)
	}
	s := to.member.Status()
	if s.Members.WasRemoved(from.id) && !slices.Contains(s.ConfMembers, from.id) {
		if !s.ReleasesRemoved {
			return false
		}
		from.deliver(func() { n.world.leave(from, "another member says so") })
		return false
	}
	to.links[from.id] = true
	return n.handshake(to, from)
}

// redial lets a member dial the peers that have ended their link with it, as package transport does. So a removed
// member learns that it was removed, even if it sends nothing by itself, like a learner.
func (n *network) redial(from *node) {
	for _, to := range n.world.nodes {
		if from.up && from.links[to.id] && !to.links[from.id] && !n.cut[direction{from.id, to.id}] && !n.cut[direction{to.id, from.id}] {
			n.admits(to, from)
		}
	}
}

// leave stops a member that no longer belongs to the cluster.
func (w *World) leave(n *node, why string) {
	w.note("n%d leaves: %s", n.id, why)
	n.left = true
	n.end()
	for _, c := range w.watchers {
		if c.at == n {
			w.after(c.between(0, 300*millisecond), c.connect)
		}
	}
}

// leader returns the member that leads the newest term.
func (w *World) leader() *node {
	var newest *node
	for _, n := range w.nodes {
		if n.up && n.member.Status().Leads && (newest == nil || n.member.Status().Term > newest.member.Status().Term) {
			newest = n
		}
	}
	return newest
}

// current returns the members of the cluster, by the state of the member that has applied the most.
func (w *World) current() (members []*node) {
	var furthest *node
	for _, n := range w.nodes {
		if n.up && (furthest == nil || n.applied > furthest.applied) {
			furthest = n
		}
	}
	if furthest == nil {
		w.fail("no member is up although there are no more faults")
		return w.nodes
	}
	furthest.store.Read(func(v state.View) {
		for _, m := range v.Members().Members {
			members = append(members, w.node(m.ID))
		}
	})
	return members
}
