package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// drain takes everything out of raft that is ready, and turns it into effects.
func (m *Node) drain() {
	for m.raft.HasReady() {
		rd := m.raft.Ready()
		if rd.SoftState != nil {
			m.leaderChanged(*rd.SoftState)
		}
		for _, rs := range rd.ReadStates {
			m.readAnswered(rs)
		}
		for _, msg := range withholdVotes(rd.Messages) {
			m.dispatch(msg)
		}
	}
}

// dispatch sends a message to where it belongs: the log, the applier, or a peer.
func (m *Node) dispatch(msg *raftpb.Message) {
	switch {
	case msg.GetTo() == raft.LocalAppendThread:
		m.append(msg)
	case msg.GetTo() == raft.LocalApplyThread:
		m.apply(msg)
	case msg.GetType() == raftpb.MsgSnap:
		m.hold(msg.GetTo(), msg.GetSnapshot().GetMetadata().GetIndex())
		m.fx.SendSnapshot = append(m.fx.SendSnapshot, SnapshotSend{
			To: msg.GetTo(), Index: msg.GetSnapshot().GetMetadata().GetIndex(), Message: appendRaft(nil, msg),
		})
	case msg.GetType() == raftpb.MsgApp:
		if !m.resends.repeats(msg, m.now) {
			m.sendBulk(msg.GetTo(), m.appFrames.encode(msg))
		}
	case !m.cut.blocksSending(msg):
		m.send(msg.GetTo(), appendRaft(nil, msg))
	}
}

// apply gives committed entries to the applier. If there are as many as it may get at once, as after a restart, they go
// in two halves. While it applies the second half, raft reads on.
func (m *Node) apply(msg *raftpb.Message) {
	entries, responses := msg.GetEntries(), msg.GetResponses()
	half, bytes := 0, uint64(0)
	for half < len(entries) && bytes < m.opts.Limits.ApplyBytes/2 {
		bytes += EntryBytes(entries[half])
		half++
	}
	if half < len(entries) && len(responses) == 1 && responses[0].GetType() == raftpb.MsgStorageApplyResp {
		done := func(part []*raftpb.Entry) []*raftpb.Message {
			r := responses[0]
			return []*raftpb.Message{{Type: r.Type, To: r.To, From: r.From, Term: r.Term, Entries: part}}
		}
		m.fx.Apply = append(m.fx.Apply, &Apply{Entries: entries[:half], responses: done(entries[:half])})
		entries, responses = entries[half:], done(entries[half:])
	}
	m.fx.Apply = append(m.fx.Apply, &Apply{Entries: entries, responses: responses})
}

// append turns a storage message into an Append. Entries, a snapshot, a new term and a new vote must be synced before
// the answer. A commit index need not: if it is lost, the member learns it again.
func (m *Node) append(msg *raftpb.Message) {
	a := &Append{Entries: msg.GetEntries(), responses: msg.GetResponses()}
	if msg.GetSnapshot() != nil && !raft.IsEmptySnap(msg.GetSnapshot()) {
		a.Snapshot = msg.GetSnapshot()
		m.changes.open = nil // nothing of the log remains
	}
	m.changes.logged(a.Entries)
	a.Sync = len(a.Entries) > 0 || a.Snapshot != nil
	if msg.Term != nil {
		hard := m.cut.hardState(&raftpb.HardState{Term: msg.Term, Vote: msg.Vote, Commit: msg.Commit})
		a.Sync = a.Sync || hard.GetTerm() != m.hard.GetTerm() || hard.GetVote() != m.hard.GetVote()
		a.Hard, m.hard = hard, hard
		if !a.Sync { // only the commit index has moved
			a.responses = slices.DeleteFunc(a.responses, m.lastAck.repeats)
		}
	}
	m.beginAppend(a)
	if first := len(m.appends) == 1; first && !a.Sync { // there is nothing that the answers could wait for
		a.Ended = true
		m.end(Appended{Append: a})
	}
}

// beginAppend gives an append to the log. Appends end in the order in which they begin.
func (m *Node) beginAppend(a *Append) {
	m.appends = append(m.appends, a)
	m.fx.Append = append(m.fx.Append, a)
}

// presentHard returns raft's present hard state, to be stored now.
func (m *Node) presentHard() *raftpb.HardState {
	hard := m.raft.BasicStatus().HardState
	m.hard = m.cut.hardState(&raftpb.HardState{Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(hard.GetCommit())})
	return m.hard
}

// appended notes that an Append is durable and that its snapshot, if it has one, is installed. Installing takes long.
// Appends that become durable meanwhile wait for it, because storage and raft go on behind the snapshot.
func (m *Node) appended(in Appended) {
	if in.Append.Ended {
		return
	}
	if a := in.Append; a.Snapshot == nil && m.appends[0].Snapshot != nil {
		m.early = append(m.early, a)
		m.sendVotes(a)
		return
	}
	m.end(in)
	for len(m.early) > 0 && m.early[0] == m.appends[0] {
		m.end(Appended{Append: m.early[0]})
		m.early = m.early[1:]
	}
}

// end finishes the oldest Append. Its entries become readable before raft hears of it, because raft then drops its own
// copy.
func (m *Node) end(in Appended) {
	a := in.Append
	invariant.Assert(m.appends[0] == a, "appends end in the order in which they began")
	m.appends = m.appends[1:]
	m.hungTicks = 0
	if a.Hard != nil {
		m.store.hard.Term, m.store.hard.Vote, m.store.hard.Commit = a.Hard.Term, a.Hard.Vote, a.Hard.Commit
	}
	if a.Snapshot != nil {
		md := a.Snapshot.GetMetadata()
		m.store.install(Position{md.GetIndex(), md.GetTerm()}, md.GetConfState())
		m.applied, m.appliedTerm = md.GetIndex(), md.GetTerm()
		m.bootstrapped = in.Bootstrapped
		m.leases.lessor.Reset()
		m.leases.follow(in.Leases)
		m.followMembers(in.Members, md.GetConfState())
		m.noteDigests(md.GetIndex(), in.Digest)
	}
	m.store.append(a.Entries)
	m.respond(a.responses)
}

// respond delivers what waited for a storage step, to raft itself or to peers.
func (m *Node) respond(responses []*raftpb.Message) {
	for _, r := range responses {
		if r.GetTo() == m.id {
			_ = m.raft.Step(r) // what raft refuses of its own is out of date
		} else {
			m.lastAck.note(r)
			m.dispatch(r)
		}
	}
}

// wasApplied notes that committed entries are applied here.
func (m *Node) wasApplied(in Applied) {
	conf := m.changes.conf
	if !m.restores() {
		for _, cc := range in.Changes {
			conf = m.raft.ApplyConfChange(cc)
		}
	}
	entries := in.Apply.Entries
	last := entries[len(entries)-1]
	m.applied, m.appliedTerm = last.GetIndex(), last.GetTerm()
	for _, e := range entries {
		m.window.round.logged += int64(len(e.GetData()))
	}
	m.settleWindow()
	m.changes.closed(m.applied)
	m.bootstrapped = m.bootstrapped || in.Bootstrapped
	if len(in.Leases) > 0 {
		m.leases.follow(in.Leases)
	}
	if in.ConfIndex > 0 {
		m.store.confIndex = in.ConfIndex
	}
	if in.ConfIndex > 0 || in.MembersChanged {
		m.followMembers(in.Members, conf)
	}
	if in.ConfIndex > 0 {
		m.changeCommitted()
		m.transferOnDemotion() // before raft hears that this half is applied: it would end the change at once
	}
	if len(m.leases.deferred) > 0 {
		m.confirm(m.leases.answerDeferred(m.knownUpTo()))
	}
	m.noteDigests(entries[0].GetIndex(), in.Digests...)
	m.respond(in.Apply.responses)
	if !m.bootstrapped {
		m.maybeBootstrap()
	}
}

// restores tells whether a received snapshot is being installed. Raft has its configuration already. Entries from
// before it may still be applied meanwhile, and what they changed is in that configuration.
func (m *Node) restores() bool {
	return slices.ContainsFunc(m.appends, func(a *Append) bool { return a.Snapshot != nil })
}

// snapshotReceived gives raft the message whose snapshot is now on this member's disk.
func (m *Node) snapshotReceived(in SnapshotReceived) {
	if len(in.Message) == 0 || frameKind(in.Message[0]) != frameRaft {
		return
	}
	if msg, err := decodeRaft(in.Message[1:]); err == nil && msg.GetFrom() == in.From {
		m.stepRaft(msg)
	}
}

func (m *Node) snapshotSent(in SnapshotSent) {
	status := raft.SnapshotFailure
	if in.OK {
		status = raft.SnapshotFinish
		m.catchUps.sentSnapshot(in.To)
	}
	m.raft.ReportSnapshot(in.To, status)
}
