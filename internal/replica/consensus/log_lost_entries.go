package consensus

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"
)

// ErrLostEntries stops a member that came back without what it had acknowledged.
var ErrLostEntries = errors.New("this member has lost log entries that it had confirmed to the leader: " +
	"its data directory was lost, replaced or rolled back, or its disk does not " +
	"keep synced data; keep all its directories, and " + AdviceReplace +
	". If the others have no quorum for that, start it again: it then elects only a member with those entries")

// LostEntriesError is ErrLostEntries with an entry that the member lacks, and that the leader has committed.
type LostEntriesError struct{ Commit uint64 }

// Error implements error.
func (LostEntriesError) Error() string { return ErrLostEntries.Error() }

// Unwrap returns ErrLostEntries.
func (LostEntriesError) Unwrap() error { return ErrLostEntries }

// ErrLeaderLacksEntries stops a member that has committed entries which its leader has not.
var ErrLeaderLacksEntries = errors.New("this member has committed entries that the leader lacks: " +
	"the cluster was bootstrapped again without this member, or the other members have lost " +
	"acknowledged writes because their disks do not keep synced data; keep a copy of this data directory, which has these entries, and " + AdviceReplace)

// AdviceReplace says how to replace a member whose data directory cannot be used.
const AdviceReplace = "replace this member by a new one (okapi member replace) and start the new one with a new --data-dir and --initial-cluster-state existing"

// lostEntries finds out from a leader's message that acknowledged entries are lost. That happens with disks that do not
// keep synced data. The error is ErrLostEntries if this member has lost them, and ErrLeaderLacksEntries if others have.
//
// Raft would not notice. A leader does not send an entry again that was acknowledged. And a member that gets other
// entries in place of committed ones answers that it has them.
func (m *Node) lostEntries(msg *raftpb.Message) error {
	switch msg.GetType() {
	case raftpb.MsgHeartbeat:
		// A leader's heartbeat has no commit index above what this member has acknowledged.
		if msg.GetCommit() > m.store.last() {
			return LostEntriesError{msg.GetCommit()}
		}
	case raftpb.MsgApp:
		if msg.GetTerm() >= m.term() && m.store.contradicts(msg) {
			return ErrLeaderLacksEntries
		}
	}
	return nil
}

// rejectsAcknowledged reports whether a follower rejects a probe at an entry that it has acknowledged. Raft would send
// the same probe again at once, in a busy loop. The next heartbeat stops that follower: see lostEntries.
func (m *Node) rejectsAcknowledged(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgAppResp || !msg.GetReject() {
		return false
	}
	status := m.raft.Status()
	p, known := status.Progress[msg.GetFrom()]
	return known && msg.GetTerm() == status.GetTerm() && msg.GetIndex() == p.Match && p.Next == p.Match+1
}

// contradicts tells whether the leader has another entry where this log is committed. The last entry that both have
// decides, because logs that agree there agree before it. Only durable entries are compared: the storage does not know
// yet what is on its way to the disk.
func (s *storage) contradicts(msg *raftpb.Message) bool {
	first := msg.GetIndex()
	if first > s.hard.GetCommit() {
		return false
	}
	at, term := first, msg.GetLogTerm()
	if n := min(s.hard.GetCommit()-first, uint64(len(msg.GetEntries()))); n > 0 {
		at, term = first+n, msg.GetEntries()[n-1].GetTerm()
	}
	own, err := s.Term(at)
	return err == nil && own != term
}
