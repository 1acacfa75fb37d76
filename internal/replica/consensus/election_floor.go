package consensus

import "go.etcd.io/raft/v3/raftpb"

// floorMS is how long a CommittedElsewhere counts. Its sender repeats it while the other member answers.
const floorMS = 5000

// electionFloor is an entry that another member has committed. No candidate is elected without it.
//
// While disks keep their data, Raft elects no such candidate anyway, so the floor prevents no correct election. It
// matters when a majority comes back from older copies: these members then elect the one that still has the entry.
type electionFloor struct {
	index   uint64
	untilMS int64
}

func (f *electionFloor) raise(index uint64, nowMS int64) {
	if index >= f.index || nowMS >= f.untilMS {
		*f = electionFloor{index: index, untilMS: nowMS + floorMS}
	}
}

// electsBelowFloor reports whether a message helps to elect a member whose log ends below the floor.
func (m *Node) electsBelowFloor(msg *raftpb.Message) bool {
	floor := m.opts.Boot.Floor
	if m.now.MonotonicMS < m.floor.untilMS {
		floor = max(floor, m.floor.index)
	}
	switch msg.GetType() {
	case raftpb.MsgPreVote, raftpb.MsgVote:
		return msg.GetIndex() < floor
	case raftpb.MsgPreVoteResp, raftpb.MsgVoteResp:
		return !msg.GetReject() && m.lastIndex() < floor
	}
	return false
}
