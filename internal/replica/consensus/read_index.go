package consensus

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// readRetryTicks is how many ticks a read index round may take before it is tried again.
const readRetryTicks = 5

// readRounds serves many linearizable reads with few read index requests. A read that arrives while a request is open
// waits for the next one: the leader may already have answered the open one, with an index from before the read. The
// next request begins when the last one is answered. On slow links it begins with the next tick.
//
// An unanswered request is repeated under a new identity. An answer settles all reads that began with its identity or
// an earlier one.
type readRounds struct {
	member    uint64
	try       uint64      // the last identity used
	waiting   []uint64    // reads that wait for a round to begin
	open      []readRound // open, in order
	ticks     int         // since the last try
	cancelled map[uint64]bool
}

// readRound is the reads that began with one identity.
type readRound struct {
	first uint64
	ids   []uint64
}

// add registers a read.
func (r *readRounds) add(id uint64) { r.waiting = append(r.waiting, id) }

// cancel drops a read at the next tick. Without a leader, cancelled reads would otherwise fill the memory.
func (r *readRounds) cancel(id uint64) {
	if r.cancelled == nil {
		r.cancelled = make(map[uint64]bool)
	}
	r.cancelled[id] = true
}

// sweep drops the reads that were given up, and rounds without any other read.
func (r *readRounds) sweep() {
	if len(r.cancelled) == 0 {
		return
	}
	gone := func(id uint64) bool { return r.cancelled[id] }
	r.waiting = slices.DeleteFunc(r.waiting, gone)
	r.open = slices.DeleteFunc(r.open, func(round readRound) bool {
		return !slices.ContainsFunc(round.ids, func(id uint64) bool { return !gone(id) })
	})
	r.cancelled = nil
}

// begin returns the identity for a new round with the waiting reads; nil if it is too early for one.
func (r *readRounds) begin() []byte {
	if len(r.open) > 0 && r.ticks == 0 {
		return nil
	}
	identity := r.retry()
	r.open = append(r.open, readRound{r.try, r.waiting})
	r.waiting = nil
	return identity
}

// retry gives the open rounds a new identity, after a change of leader or a lost message.
func (r *readRounds) retry() []byte {
	r.try++
	r.ticks = 0
	b := binary.BigEndian.AppendUint64(nil, r.member)
	return binary.BigEndian.AppendUint64(b, r.try)
}

// tick lets one tick pass. It returns true if the open rounds should be asked again.
func (r *readRounds) tick() bool {
	r.sweep()
	if len(r.open) == 0 {
		return false
	}
	r.ticks++
	return r.ticks >= readRetryTicks
}

// answered returns the reads that an answer settles: those of all rounds that began with this identity or an earlier
// one. The answer may be to any later try, because every try began after these reads. If only the last try counted, no
// answer would ever count on links where it takes longer than readRetryTicks.
func (r *readRounds) answered(identity []byte) (ids []uint64) {
	if len(identity) != 16 || binary.BigEndian.Uint64(identity) != r.member {
		return nil
	}
	try := binary.BigEndian.Uint64(identity[8:])
	if try > r.try {
		return nil
	}
	for len(r.open) > 0 && r.open[0].first <= try {
		ids = append(ids, r.open[0].ids...)
		r.open = r.open[1:]
	}
	return ids
}

// mayRead tells whether this member may ask for a read index: only after it has applied an entry of the current term.
func (m *Node) mayRead() bool {
	return m.soft.Lead != raft.None && m.appliedTerm == m.term()
}

// asksEarly tells whether a message asks this leader for a read index before it has applied an entry of its own term.
// Until then it may not know all that was committed before. Raft waits for that entry itself, except in a leader that
// is the only voter. The message is dropped, and its sender asks again.
func (m *Node) asksEarly(msg *raftpb.Message) bool {
	return msg.GetType() == raftpb.MsgReadIndex && m.leads() && !m.mayRead()
}

// confirmsRead tells whether a message is a read index request whose sender forms a quorum with this leader. Then no
// other member has to be asked. The sender accepts the answer only if it knows no later term. So neither of the two had
// voted in a later term when the read began. Without their votes, no other leader can have been elected.
func (m *Node) confirmsRead(msg *raftpb.Message) bool {
	const votersMax = 3 // two of three voters are a quorum
	if msg.GetType() != raftpb.MsgReadIndex || !m.leads() || isJoint(m.changes.conf) || len(m.changes.open) > 0 {
		return false
	}
	voters := m.changes.conf.GetVoters()
	return len(voters) <= votersMax && msg.GetFrom() != m.id && slices.Contains(voters, m.id) && slices.Contains(voters, msg.GetFrom())
}

// answerRead answers a request for which confirmsRead holds.
func (m *Node) answerRead(msg *raftpb.Message) {
	now := m.raft.BasicStatus()
	m.dispatch(&raftpb.Message{
		Type: new(raftpb.MsgReadIndexResp), From: new(m.id), To: msg.From, Term: new(now.GetTerm()), Index: new(now.GetCommit()), Entries: msg.GetEntries(),
	})
}

// readAnswered lets the reads of a round go on once its index is applied.
func (m *Node) readAnswered(rs raft.ReadState) {
	var ids []uint64
	for _, id := range m.reads.answered(rs.RequestCtx) {
		if id&checkBit != 0 {
			m.confirm(m.leases.checked(id, rs.Index, m.knownUpTo()))
			continue
		}
		ids = append(ids, id)
	}
	if len(ids) > 0 {
		m.fx.ReadReady = append(m.fx.ReadReady, ReadReady{IDs: ids, Index: rs.Index})
	}
}
