package consensus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

// Time is the time of an input. A Node has no clock: it gets the time with every input.
type Time struct {
	// WallMS is the wall clock in milliseconds since the Unix epoch. The leader stamps entries with it.
	WallMS int64
	// MonotonicMS never jumps. Waiting is measured with it.
	MonotonicMS int64
}

// Options are what a Node needs to start.
type Options struct {
	// ID is this member. Incarnation is higher than in all its earlier runs.
	ID, Incarnation uint64
	// Boot is what was durable at the start.
	Boot Boot
	// Log reads old entries back from disk.
	Log LogReader
	// TickMS is the length of a tick. A follower starts an election when it has heard of no leader for ElectionTicks
	// and a random part.
	TickMS        int64
	ElectionTicks int
	// Limits limit what the node collects, sends and keeps.
	Limits Limits
	// CompareTicks is the time between two comparisons of this member's state with that of others
	// (--corrupt-check-time). 0 means 300.
	CompareTicks int
	// Bootstrap is proposed if this member is the first leader of a new cluster.
	Bootstrap command.Bootstrap
	// Waiters are the commands whose callers wait here. The Applier has them too.
	Waiters PendingCommands
	// HoldExpiry may delay the command that ends a session or lease. If it returns true, it must pass the command to
	// the Node later, in a Propose. It must not block. If it is nil, all expiries are queued at once.
	HoldExpiry func(id int64, c EncodedCommand) bool
	// Logger receives raft's own log messages.
	Logger raft.Logger
}

// Boot is the durable state from which a node starts: a snapshot, and what is known of the log behind it.
type Boot struct {
	SnapshotIndex, SnapshotTerm uint64
	Conf                        *raftpb.ConfState
	Hard                        *raftpb.HardState
	// ConfEntries are the entries behind the snapshot that change raft's configuration, in order.
	ConfEntries []ConfEntry
	// Bootstrapped says that the settings of the cluster are in the snapshot.
	Bootstrapped bool
	// Digest is the digest of the state in the snapshot.
	Digest uint64
	// Cut says that the log ended in a torn batch, which was cut off. Nobody knows whether something acknowledged was
	// in it.
	Cut bool
	// Floor is a committed entry that this member has confirmed and lost, or 0. It elects no member without that entry.
	Floor uint64
	// Leases are the sessions and leases in the snapshot, and Membership has the members there. A member that joins has
	// none yet.
	Leases     []state.LeaseChange
	Membership state.Membership
}

// Node is a member's raft node, as a plain object. Step takes one Input, such as a tick, a frame from a peer or a
// finished append. It adds what must happen next to Effects: frames to send, entries to store, entries to apply, reads
// that may go on.
//
// Call Step from one goroutine. Carry out each list in Effects in order, and report every finished append, apply and
// snapshot as another Input.
//
// A Node has no clock and starts no goroutine, and it reads old log entries through LogReader. That is why the
// simulator can step the same code that runs in production.
type Node struct {
	id      uint64
	opts    Options
	raft    *raft.RawNode
	store   *storage
	waiters PendingCommands

	turns  fair.Queue[EncodedCommand] // commands of clients that wait for room in the window
	window window
	queue  commandQueue // commands that have not yet gone to the log or to the leader
	// stillSinceMS is the MonotonicMS since which commands have waited in queue without any of them going to a leader.
	stillSinceMS int64
	proposals    proposals
	sender       forwardSender               // sends commands to the leader
	receivers    map[uint64]*forwardReceiver // at the leader: receives them, by member

	// Each of these knows one subject and decides what it can alone. The methods of Node do the rest.
	reads      readRounds
	reporter   touchReporter
	leases     leaseLeader
	cut        cut
	compare    comparison
	changes    memberChanges
	links      links
	disks      diskReports
	transfers  transfers
	resends    recentSends
	appFrames  appFrames
	retentions map[uint64]retention // by the member that gets a snapshot
	lastFrames map[uint64]int64     // by member, the MonotonicMS at which its last frame arrived

	appends   []*Append // unfinished, in order
	early     []*Append // those of them that are durable, but wait for a snapshot before them to be installed
	hungTicks int       // since the oldest append was handed out, or the last one finished

	soft         raft.SoftState
	startup      startupElection
	floor        electionFloor
	exitedTerm   uint64    // the last term whose leader's process had ended; see leaderExited
	followers    Followers // at the last tick
	catchUps     followerCatchUps
	hard         *raftpb.HardState // as last handed to Append
	lastAck      lastAck
	applied      uint64
	appliedTerm  uint64
	bootstrapped bool
	// bootstrapTerm is the term in which Bootstrap was proposed.
	bootstrapTerm uint64

	now Time
	fx  *Effects // of the present Step
}

// NewNode makes the node of a member from what was durable at the start.
func NewNode(o Options) (_ *Node, err error) {
	o.Limits, o.CompareTicks = o.Limits.withDefaults(), cmp.Or(o.CompareTicks, 300)
	b := o.Boot
	m := &Node{
		id: o.ID, opts: o, waiters: o.Waiters,
		store:        newStorage(Position{b.SnapshotIndex, b.SnapshotTerm}, b.Conf, o.Log, o.Limits.TailBytes),
		sender:       forwardSender{window: o.Limits.ForwardWindow, incarnation: o.Incarnation},
		receivers:    make(map[uint64]*forwardReceiver),
		reads:        readRounds{member: o.ID, try: o.Incarnation << requestBits},
		reporter:     newReporter(&o),
		leases:       newLeaseLeader(o.TickMS),
		cut:          cut{member: o.ID, open: b.Cut, reports: make(map[uint64]logReport), removed: make(map[uint64]bool)},
		compare:      newComparison(&b),
		changes:      newChanges(&b),
		links:        links{graceTicks: o.ElectionTicks, members: b.Membership.Members, grace: make(map[uint64]int)},
		disks:        diskReports{member: o.ID, reportTicks: o.ElectionTicks},
		resends:      make(recentSends),
		catchUps:     followerCatchUps{restored: make(map[uint64]bool)},
		retentions:   make(map[uint64]retention),
		lastFrames:   make(map[uint64]int64),
		applied:      b.SnapshotIndex,
		appliedTerm:  b.SnapshotTerm,
		bootstrapped: b.Bootstrapped,
	}
	m.queue.sizes = &m.opts.Limits
	m.window = window{bytesMin: o.Limits.WindowBytes, bytes: o.Limits.WindowBytes, timeoutMS: int64(o.ElectionTicks) * o.TickMS}
	if b.Hard != nil {
		m.store.hard.Term, m.store.hard.Vote = new(b.Hard.GetTerm()), new(b.Hard.GetVote())
		m.store.hard.Commit = new(b.Hard.GetCommit())
	}
	if m.store.hard.GetCommit() < b.SnapshotIndex {
		m.store.hard.Commit = new(b.SnapshotIndex)
	}
	m.hard = &m.store.hard
	m.store.unapplied, m.store.logger = func(index uint64) bool { return index > m.applied }, o.Logger
	defer m.store.rescue(&err)
	node, err := raft.NewRawNode(raftConfig(o, m.store))
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	m.raft = node
	m.leases.follow(b.Leases)
	if v := b.Conf.GetVoters(); len(v) == 1 && v[0] == m.id && len(b.Conf.GetVotersOutgoing()) == 0 {
		// Nobody else could lead: there is nothing to wait for.
		if m.withOutlines(func() { err = m.raft.Campaign() }); err != nil {
			return nil, fmt.Errorf("campaign alone: %w", err)
		}
	}
	return m, nil
}

// Step takes one input, and adds to fx what must happen next.
func (m *Node) Step(now Time, in Input, fx *Effects) {
	m.now, m.fx = now, fx
	defer m.store.rescue(&fx.Stop)
	switch in := in.(type) {
	case Begin: // what there is to do is done after every input
	case Tick:
		m.tick()
	case Frame:
		m.receive(in)
	case Propose:
		m.submit(in.Commands)
	case Read:
		m.reads.add(in.ID)
	case CancelRead:
		m.reads.cancel(in.ID)
	case Appended:
		m.appended(in)
	case Applied:
		m.wasApplied(in)
	case SnapshotTaken:
		m.snapshotTaken(in)
	case DropLog:
		m.dropLog(in.Index)
	case SnapshotUnreadable:
		m.store.snapshotUnreadable(in.Index)
	case SnapshotReceived:
		m.snapshotReceived(in)
	case SnapshotSent:
		if !m.compare.endRepair(in.To) {
			if !in.OK { // the next try begins with the newest snapshot
				m.endHolds(func(to uint64, _ retention) bool { return to == in.To })
			}
			m.snapshotSent(in)
		}
	case CommittedElsewhere:
		m.floor.raise(in.Index, now.MonotonicMS)
	case PeerExited:
		m.leaderExited(in.ID)
	case Unreachable:
		delete(m.resends, in.To)
		m.raft.ReportUnreachable(in.To)
	case Touched:
		m.reporter.touch(in, now)
	case LeaseQuery:
		m.reporter.queries.add(in, now)
	case CancelLeaseQuery:
		m.reporter.queries.cancel(in.Number)
	case ShortenLeases:
		m.shortenLeases(in)
	case Transfer:
		m.transfer(in.To)
	case DiskSpace:
		m.disks.low, m.disks.keepFrom = in.Low, in.KeepFrom
		if in.Low || in.KeepFrom > 0 {
			m.trimLog()
		}
	case RepairState:
		m.noteRepairIndex(in)
	}
	m.flush()
	m.fx = nil
}

// flush repeats everything that can go on, until nothing does.
func (m *Node) flush() {
	if m.compare.index == 0 && m.mayRead() {
		m.beginComparison() // the first one, just before this member serves
	}
	for m.drain(); ; m.drain() {
		m.takeTurns()
		for len(m.changes.queue) > 0 && m.proposeChange() || m.proposeBatch() {
			m.drain()
		}
		if m.followsLeader() {
			m.forwardQueue()
		}
		if m.reporter.queries.fresh > 0 || m.leases.wanted {
			m.flushLeases()
		}
		if len(m.reads.waiting) == 0 || !m.mayRead() {
			break
		}
		identity := m.reads.begin()
		if identity == nil {
			break
		}
		m.raft.ReadIndex(identity)
	}
	if len(m.proposals.open) > 0 {
		m.proposals.commit(m.raft.BasicStatus().GetCommit(), m.leads(), m.now.MonotonicMS)
	}
	if m.store.wanted {
		m.fx.TakeSnapshot, m.store.wanted = true, false
	}
}

// tick lets one tick pass.
func (m *Node) tick() {
	m.withOutlines(m.raft.Tick)
	m.tickStartup()
	m.drain()
	m.watchDisk()
	m.tickCut()
	m.tickQueue()
	if m.reads.tick() && m.mayRead() {
		m.raft.ReadIndex(m.reads.retry())
	}
	m.tickLeases()
	m.repeatTransfer()
	m.countLowDisks()
	m.tickChanges()
	m.endHolds(m.isOver)
	m.tickComparison()
	m.store.tick(m.opts.TickMS, m.applied)
	was := m.followers
	m.followers = m.countFollowers()
	m.catchUps.tick(was.Members, m.followers.Members)
}

// receive takes a frame from another member.
func (m *Node) receive(f Frame) {
	if len(f.Data) == 0 {
		return
	}
	m.lastFrames[f.From] = m.now.MonotonicMS
	body := f.Data[1:]
	switch frameKind(f.Data[0]) {
	case frameRaft:
		if msg, err := decodeRaft(body); err == nil && msg.GetFrom() == f.From && !m.refuses(msg) && !m.asksEarly(msg) && !m.electsBelowFloor(msg) {
			m.acceptCommittedLog(msg)
			m.cut.rejectShorterLog(msg)
			m.lastAck.receive(msg)
			m.stepRaft(msg)
		}
	case frameForward:
		if fw, err := decodeForward(body); err == nil {
			m.receiveForward(f.From, fw)
		}
	case frameForwardAck:
		if a, err := decodeForwardAck(body); err == nil {
			notDone, refused := m.sender.acknowledged(a)
			m.fx.Refused = append(m.fx.Refused, refused...)
			m.notDone(notDone)
		}
	case frameTouch:
		if t, err := decodeTouch(body); err == nil {
			m.receiveTouch(f.From, t)
		}
	case frameTouchAck:
		if a, err := decodeTouchAck(body); err == nil {
			m.receiveTouchAck(a)
		}
	case frameCutQuery:
		m.sendLogReport(f.From)
	case frameCutAnswer:
		m.receiveLogReport(f.From, body)
	case frameCutRemoved:
		m.receiveRemoved(body)
	case frameDigestQuery:
		m.receiveDigestQuery(f.From, body)
	case frameDigest:
		m.receiveDigest(f.From, body)
	case frameRepairQuery:
		m.sendState(f.From, body)
	case frameRemovalNotice:
		m.changes.removal.receive(body)
	}
}

// stepRaft gives raft a message. Raft's refusals (unknown peer, dropped proposal) need no answer.
func (m *Node) stepRaft(msg *raftpb.Message) {
	if err := m.lostEntries(msg); err != nil {
		m.fx.Stop = err
		return
	}
	switch {
	case msg.GetType() == raftpb.MsgTimeoutNow:
		m.withOutlines(func() { _ = m.raft.Step(msg) })
	case m.rejectsAcknowledged(msg):
	case m.confirmsRead(msg):
		m.answerRead(msg)
	default:
		_ = m.raft.Step(msg)
	}
}

// leads tells whether this member is the leader, as far as it knows.
func (m *Node) leads() bool { return m.soft.RaftState == raft.StateLeader }

// followsLeader tells whether another member is the leader, as far as this one knows.
func (m *Node) followsLeader() bool { return m.soft.Lead != raft.None && !m.leads() }

// term returns raft's current term.
func (m *Node) term() uint64 { return m.raft.BasicStatus().GetTerm() }

// voters returns the voters in order. During a membership change, these include the members that are losing their vote.
func (m *Node) voters() []uint64 {
	return slices.Sorted(maps.Keys(m.raft.Status().Config.Voters.IDs()))
}

// lastIndex returns the index of the last entry of the log, durable or not.
func (m *Node) lastIndex() uint64 {
	for _, a := range slices.Backward(m.appends) {
		if n := len(a.Entries); n > 0 {
			return a.Entries[n-1].GetIndex()
		}
	}
	return m.store.last()
}

// send queues a frame for another member. It may overtake frames of sendBulk, so that heartbeats and votes do not wait
// behind megabytes of entries.
func (m *Node) send(to uint64, data []byte) { m.post(Outgoing{To: to, Data: data}) }

// sendBulk queues a frame for another member that is large, or that must not overtake another one. Two kinds must not:
//
//   - Entries. A follower refuses entries without the ones before them, and raft then sends everything again.
//   - Forwarded commands. The frame that opens an epoch closes the previous one. Commands that are still on their way
//     are then *not done*, and a large one on a slow link would never arrive.
func (m *Node) sendBulk(to uint64, data []byte) { m.post(Outgoing{To: to, Data: data, Bulk: true}) }

// post adds a frame to the effects. A leader whose disk hangs sends nothing, so that the others elect a leader whose
// disk works.
func (m *Node) post(out Outgoing) {
	if !m.hung() {
		m.fx.Send = append(m.fx.Send, out)
	}
}

// notDone reports commands that can never take effect.
func (m *Node) notDone(numbers []uint64) {
	m.fx.NotDone = append(m.fx.NotDone, numbers...)
}
