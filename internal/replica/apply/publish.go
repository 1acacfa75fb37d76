package apply

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// publish delivers the events to subscribers and the results to callers, in the order of the log. The view with the
// results can be read already.
func (a *Applier) publish(term uint64) {
	events := a.out.Events
	for i := range a.batch.Proposals {
		result := &a.out.Results[i]
		mine := eventsUpTo(events, result.Seq)
		a.notified = 0
		a.store.publisher.publish(state.Publication{
			Proposal: &a.batch.Proposals[i], Result: result, Events: events[:mine], Seq: result.Seq, Zxid: result.Zxid, Revision: result.Revision,
			Notified: &a.notified,
		})
		events = events[mine:]
		id := a.batch.Proposals[i].ID
		if id.Member != a.member {
			continue
		}
		if a.batch.Proposals[i].Command.Kind() == command.KindChangeMembers {
			a.openChange = openMemberChange{id.Number, *result}
			a.waiters.Sent(0, []uint64{id.Number}) // no change of leader makes it *not done* any more
			continue
		}
		a.answer(id.Number, result, workOf(a.store.steps[i], a.notified))
	}
	end := at(a.store.published())
	end.Leases = a.out.Leases
	a.store.publisher.publish(end)
	if a.openChange.number != 0 {
		a.settle()
	}
	if term > a.term {
		a.term = term
		a.waiters.Fail(a.waiters.sentBefore(term), command.NotDone)
	}
}

// answer delivers the result of a command if a caller waits for it. A txn that has read too much has no result to
// deliver.
func (a *Applier) answer(number uint64, result *state.Result, work int64) {
	w := a.waiters.take(number)
	if w == nil {
		return
	}
	if a.waiters.noteWork(w, work); result.Dropped {
		w.done(state.Result{}, command.Unknown)
	} else {
		w.done(*result, nil)
	}
}

// openMemberChange is a membership change from this member that is not answered yet. Its number is 0 if there is none.
type openMemberChange struct {
	number uint64
	result state.Result
}

// settle answers the caller of a membership change when raft no longer counts on any voter that leaves by it. Until
// then the change needs these voters, and a user who hears that it is done may take one of them away at once. That may
// be this member itself.
//
// Nothing else is waited for. A new second voter lets the change end only when it has started, and the answer says how
// to start it.
func (a *Applier) settle() {
	leaves := func(id uint64) bool { return !slices.Contains(a.conf.GetVoters(), id) }
	if !slices.ContainsFunc(a.conf.GetVotersOutgoing(), leaves) {
		a.AnswerMemberChange()
	}
}

// AnswerMemberChange answers the caller of a change of members that is over. This member has seen that, or another one
// said so when it refused this member because of the change.
//
// The answer has the present position, like all others: its caller may know of later commands already, and the position
// of a client never goes back.
func (a *Applier) AnswerMemberChange() {
	if a.openChange.number != 0 {
		now, result := a.store.published(), &a.openChange.result
		result.Seq, result.Zxid, result.Revision = now.Seq(), now.Zxid(), now.Revision()
		a.answer(a.openChange.number, result, 0)
		a.openChange = openMemberChange{}
	}
}

// eventsUpTo returns how many events belong to commands up to a sequence number.
func eventsUpTo(events []state.Event, seq uint64) int {
	n := 0
	for n < len(events) && events[n].Seq <= seq {
		n++
	}
	return n
}

// Install replaces the state by a received snapshot, and returns the input for the Node. Commands that were sent to any
// leader may be in the snapshot or not, so their outcome is unknown.
//
// The snapshot was whole when it arrived. An error means that it cannot be read any more, or that older ones cannot be
// removed.
func (a *Applier) Install(fs vfs.FS, dir string, job *consensus.Append) (consensus.Appended, error) {
	md := job.Snapshot.GetMetadata()
	name, err := snapshot.Find(fs, dir, md.GetIndex(), md.GetTerm())
	if err != nil {
		return consensus.Appended{}, err
	}
	m, conf, err := ReadSnapshot(fs, name, a.store.seed)
	if err != nil {
		return consensus.Appended{}, err
	}
	if err := CheckFeature(a.feature, m.View()); err != nil {
		return consensus.Appended{}, err
	}
	a.store.install(m, conf)
	installed := at(m.View())
	installed.Installed = true
	a.store.publisher.publish(installed)
	a.conf, a.term, a.Logged = conf, max(a.term, md.GetTerm()), 0
	a.settle()
	a.waiters.Fail(a.waiters.sentBefore(^uint64(0)), command.Unknown)
	if err := a.store.Purge(fs, dir, md.GetIndex()); err != nil {
		return consensus.Appended{}, err
	}
	return consensus.Appended{
		Append: job, Leases: a.store.leases(), Members: a.store.Members(), Bootstrapped: a.store.bootstrapped(), Digest: m.Digest(),
	}, nil
}

// SnapshotBegun notes that a snapshot of the present state is being written.
func (a *Applier) SnapshotBegun() { a.Logged = 0 }
