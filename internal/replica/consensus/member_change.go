package consensus

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// caughtUpEntries is how many entries a member may lack when it gets a vote: about what is on its way to a member that
// keeps up.
const caughtUpEntries = 1024

// The members of the cluster are part of the replicated state (state.Membership). They change by a command, like
// everything else. The entry of that command is also raft's configuration change, so both change at the same place in
// the log. The entry enters a joint configuration, which needs a majority of the old voters and one of the new ones.
// Raft leaves it by itself once that is committed. There is one change at a time.
//
// A member that finds itself removed does not stop by itself. It may be the only one that knows that the removal is
// committed, and the others may still need its vote to find out. It stops when another member refuses its links for
// good; see member_removal.go.
//
// The leader adds its verdict to the command before it proposes it. A change after which too few voters would be
// active, or that gives a vote to a member that lacks entries, goes into the log as refused. So every member refuses it
// when it applies it.

// memberChanges is what a Node knows of the members, and the changes that it is asked for.
type memberChanges struct {
	members     state.Membership  // at the last applied entry
	conf        *raftpb.ConfState // raft's configuration there
	confMembers []uint64          // all members in conf
	open        []ConfEntry       // entries of the log, in order, that are not applied yet
	// At the leader, queue has the changes that are not proposed yet. proposed is the entry of the last one that was.
	// The next one waits until that is applied, because the verdict depends on it.
	queue    []EncodedCommand
	proposed uint64
	alive    aliveCheck
	removal  removalNotice
}

func newChanges(b *Boot) memberChanges {
	return memberChanges{members: b.Membership, conf: b.Conf, confMembers: idsOf(b.Conf), open: b.ConfEntries, removal: removalNotice{changed: b.SnapshotIndex}}
}

// isJoint tells whether raft is between two configurations.
func isJoint(conf *raftpb.ConfState) bool { return len(conf.GetVotersOutgoing()) > 0 }

// followMembers takes over the members of an applied entry or a snapshot.
func (m *Node) followMembers(ms state.Membership, conf *raftpb.ConfState) {
	c := &m.changes
	gone := slices.Concat(c.confMembers, slices.DeleteFunc(slices.Clone(ms.Removed), c.members.WasRemoved))
	c.members, c.conf, c.confMembers = ms, conf, idsOf(conf)
	c.removal.changed = m.applied
	m.setLinks(m.links.follow(ms, c.confMembers, gone))
}

// setLinks sets which members are to be linked from now on; nil: as before.
func (m *Node) setLinks(l *Links) {
	if l != nil {
		m.fx.Links = l
	}
}

// tickChanges lets one tick pass.
func (m *Node) tickChanges() {
	m.changes.alive.ticks++
	m.finishChange()
	m.tickRemovalNotice()
	m.setLinks(m.links.tick(m.changes.members, m.changes.confMembers))
}

// finishChange ends a change that is stuck in the joint configuration. Raft proposes the end when it hears that the
// first half is applied. It cannot do so during a leadership transfer, and does not try again before something else is
// applied.
func (m *Node) finishChange() {
	if m.leads() && isJoint(m.changes.conf) && len(m.changes.open) == 0 {
		_ = m.raft.ProposeConfChange(&raftpb.ConfChangeV2{}) // refused during a leadership transfer
	}
}

// transferOnDemotion transfers leadership if the present change takes this leader's vote. The new leader ends the
// change. If no member accepts, this one ends the change itself, stops leading, and the others elect a leader after
// their timeout.
func (m *Node) transferOnDemotion() {
	if m.leads() && isJoint(m.changes.conf) && !slices.Contains(m.changes.conf.GetVoters(), m.id) {
		m.transferIfDue(func(uint64) bool { return true })
	}
}

// releasesRemoved tells whether this member may tell a removed one that it is not needed any more.
func (m *Node) releasesRemoved() bool {
	return m.changes.settled(m.id) && m.changesStored() || m.changes.removal.isStored()
}

// settled tells whether a member is a voter and no change is half done.
func (c *memberChanges) settled(id uint64) bool {
	member, known := c.members.ByID(id)
	return known && member.Role == command.Voter && !isJoint(c.conf)
}

// idsOf lists all members in raft's configuration. Some may occur twice.
func idsOf(conf *raftpb.ConfState) []uint64 {
	return slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing(), conf.GetLearnersNext())
}

// proposeChange proposes the first change of the queue if this member leads and no other change is open. If it must
// first find out which members are active, it starts that. It returns whether it proposed anything.
func (m *Node) proposeChange() bool {
	c := &m.changes
	if !m.mayChange() {
		c.alive.end() // members that have answered may be gone when the change can begin
		return false
	}
	var p command.Proposal
	if err := command.DecodeProposal(c.queue[0].Encoded, &p); err != nil {
		c.queue = c.queue[1:] // it was decoded when it came
		return true
	}
	change := p.Command.(*command.ChangeMembers)
	next, code := c.members.Change(change)
	change.Verdict = command.Proceed
	if code == state.OK {
		change.Verdict, change.Behind = m.judgeChange(next)
	}
	if change.Verdict == command.NotChecked {
		return m.startAliveCheck()
	}
	refused := code != state.OK || change.Verdict != command.Proceed
	changes, index := confChanges(change), m.lastIndex()+1
	data := m.queue.entry([]EncodedCommand{{Encoded: command.AppendProposal(nil, &p)}}, m.now)
	var err error
	if refused || len(changes) == 0 {
		err = m.raft.Propose(data)
	} else {
		err = m.raft.ProposeConfChange(&raftpb.ConfChangeV2{
			Transition: raftpb.ConfChangeTransition_ConfChangeTransitionJointImplicit.Enum(), Changes: changes, Context: data,
		})
	}
	if err != nil {
		return false // during a leadership transfer
	}
	c.alive.end()
	c.proposed = index
	m.waiters.Sent(m.term(), ownNumbers(c.queue[:1]))
	c.queue = c.queue[1:]
	return true
}

// mayChange tells whether a change may be proposed now. The leader must have applied everything from before its term,
// so that it knows the members. No other change may be open.
func (m *Node) mayChange() bool {
	return m.leads() && !m.hung() && !m.isWrong() && m.bootstrapped &&
		m.appliedTerm == m.term() && m.applied >= m.changes.proposed && !isJoint(m.changes.conf) &&
		m.raft.BasicStatus().LeadTransferee == 0
}

// confChanges translates a change for raft, which has no observers. There is nothing to translate if only addresses
// change.
func confChanges(c *command.ChangeMembers) (list []*raftpb.ConfChangeSingle) {
	for i := range c.Changes {
		change := &c.Changes[i]
		typ := raftpb.ConfChangeType_ConfChangeAddLearnerNode
		switch {
		case change.Action == command.SetPeerURLs:
			continue
		case change.Action == command.RemoveMember:
			typ = raftpb.ConfChangeType_ConfChangeRemoveNode
		case change.Role == command.Voter:
			typ = raftpb.ConfChangeType_ConfChangeAddNode
		}
		list = append(list, &raftpb.ConfChangeSingle{Type: typ.Enum(), NodeId: new(change.ID)})
	}
	return list
}

// judgeChange checks whether the cluster could go on with new members. A majority of the voters must be active, and
// every member that gets a vote must be active and have caught up. A member that is added with a vote counts as
// inactive. So does one that gets other peer URLs with its vote: it has answered only at the old ones.
//
// There is one exception, as in etcd (server/etcdserver/api/membership, IsReadyToAddVotingMember): a cluster of one may
// get a second voter, because this is how people extend single members.
//
// The verdict is NotChecked until it is known which members are active.
func (m *Node) judgeChange(next state.Membership) (v command.Verdict, behind uint64) {
	c := &m.changes
	before, voters := c.members.Voters(), next.Voters()
	if slices.Equal(before, voters) {
		return command.Proceed, 0 // the same voters decide as before
	}
	there, present, awaited := m.aliveMembers(), 0, false
	for _, id := range voters {
		was, known := c.members.ByID(id)
		will, _ := next.ByID(id)
		switch {
		case there[id] && was.Role != command.Voter && !slices.Equal(was.PeerURLs, will.PeerURLs):
		case there[id]:
			present++
		case known && was.Role != command.Voter:
			if behind := m.behind(id); behind > m.opts.Limits.CaughtUpEntries || c.alive.timedOut(m.opts.ElectionTicks) {
				return command.NotCaughtUp, m.knownLag(id)
			}
			awaited = true
		}
	}
	second := len(before) == 1 && len(voters) == 2 && slices.Contains(voters, before[0])
	switch {
	case !awaited && (present > len(voters)/2 || second):
		return command.Proceed, 0
	case c.alive.timedOut(m.opts.ElectionTicks):
		return command.QuorumAtRisk, 0
	}
	return command.NotChecked, 0
}

// behind is how many committed entries a member may lack.
func (m *Node) behind(id uint64) uint64 {
	st := m.raft.Status()
	p, known := st.Progress[id]
	missing := st.GetCommit() - min(st.GetCommit(), p.Match)
	if known && p.State == tracker.StateReplicate {
		return missing
	}
	return max(m.opts.Limits.CaughtUpEntries+1, missing)
}

// knownLag is behind for operators. It is 0 unless the member receives entries as they come: else behind is a guess.
func (m *Node) knownLag(id uint64) uint64 {
	if m.raft.Status().Progress[id].State != tracker.StateReplicate {
		return 0
	}
	return m.behind(id)
}

// takeChanges moves the membership changes of a new leader from the queue of all commands to their own.
func (m *Node) takeChanges() {
	c := &m.changes
	c.proposed, c.removal.lastAtCommit = 0, 0
	c.alive.end()
	m.dropAbandoned()
	m.queue.keep(func(p EncodedCommand) bool {
		if p.Change {
			c.queue = append(c.queue, p)
		}
		return !p.Change
	})
}

// returnChanges moves this member's own changes back to the queue for the next leader. Those of other members are
// dropped: they learn that from the first entry of the new term.
func (m *Node) returnChanges() {
	m.changes.alive.end()
	mine := slices.DeleteFunc(m.changes.queue, func(p EncodedCommand) bool { return p.forwarded })
	m.changes.queue = nil
	m.enqueue(mine)
}
