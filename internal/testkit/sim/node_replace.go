package sim

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// replacement replaces a lost member by a new one, as okapi member replace and promote do.
type replacement struct {
	world       *World
	lost, fresh *node
	done        func()
}

// newReplacement prepares a new machine. done is called when the new member has a vote, or when another change has made
// the replacement unnecessary.
func newReplacement(w *World, lost *node, done func()) *replacement {
	r := &replacement{world: w, lost: lost, fresh: newNode(w, uint64(len(w.nodes)+1)), done: done}
	w.nodes = append(w.nodes, r.fresh)
	return r
}

// next proposes the next change that is necessary, until there is none. It asks a member that has applied as much as
// the lost one.
func (r *replacement) next() {
	w := r.world
	var asked *node
	for _, n := range w.nodes {
		if n.up && n.serving && n != r.fresh && n.applied >= r.lost.applied && !n.member.Status().Leads {
			asked = n // it knows the lost member, and forwards the change to the leader
		}
	}
	again := func() { w.after(second/4, r.next) }
	if asked == nil {
		again()
		return
	}
	members := asked.member.Status().Members
	_, there := members.ByID(r.lost.id)
	fresh, joined := members.ByID(r.fresh.id)
	var changes []command.MemberChange
	switch {
	case there:
		changes = []command.MemberChange{
			{Action: command.RemoveMember, ID: r.lost.id},
			{Action: command.AddMember, ID: r.fresh.id, Role: command.Learner, PeerURLs: []string{peerURL(r.fresh.id)}},
		}
	case !members.WasRemoved(r.lost.id): // The lost member was new, and the asked one has not heard of it yet.
		again()
		return
	case joined && fresh.Role != command.Voter:
		changes = []command.MemberChange{{Action: command.SetRole, ID: r.fresh.id, Role: command.Voter}}
		if r.fresh.epoch == 0 {
			r.fresh.start()
		}
	default:
		r.done()
		return
	}
	asked.propose(command.Caller{}, &command.ChangeMembers{Changes: changes}, func(result state.Result, err error) {
		w.note("replacing, %v: %v %v %s", changes, result.Code, err, result.Detail)
		again()
	})
}
