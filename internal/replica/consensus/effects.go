package consensus

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Effects is what a Node wants done. Each list keeps its order, within one Step and over several. The lists do not
// depend on each other, with one exception: a snapshot in Append is newer than everything in Apply, and must be
// installed after that.
type Effects struct {
	// Send has frames for other members. A frame may be lost; then report Unreachable.
	Send []Outgoing
	// SendSnapshot has snapshots to stream to other members. Report the end of each with SnapshotSent.
	SendSnapshot []SnapshotSend
	// Append has what must become durable, in order.
	Append []*Append
	// Apply has committed entries, in order.
	Apply []*Apply
	// ReadReady has reads that may go on once an index is applied.
	ReadReady []ReadReady
	// Answers has the leader's answers to lease queries.
	Answers []LeaseAnswer
	// Links are the members to be linked from now on; nil: as before.
	Links *Links
	// TakeSnapshot says that this member must take a snapshot now: another member needs a newer one than there is.
	TakeSnapshot bool
	// Stop says why this member must stop at once: entries are lost that it or others had acknowledged.
	Stop error
	// NotDone has the numbers of commands that can never take effect.
	NotDone []uint64
	// Unknown has the numbers of commands whose outcome will stay unknown here while the disk hangs.
	Unknown []uint64
	// Refused has the numbers of commands that are refused because the disks of the cluster are full. Some may be in
	// NotDone too; this list then has the reason.
	Refused []uint64
}

// Links are the members of the cluster, this one included, and those that are about to leave it.
type Links struct{ Members []state.Member }

// Outgoing is a frame for another member. Frames with Bulk keep their order. Others may overtake them.
type Outgoing struct {
	To   uint64
	Data []byte
	Bulk bool
}

// SnapshotSend is a snapshot to stream: this member's newest one, at Index or later. Message goes first.
type SnapshotSend struct {
	To, Index uint64
	Message   []byte
}

// Append is one step of making the log durable.
type Append struct {
	Entries []*raftpb.Entry
	// Hard is the term, vote and commit index to store; nil if unchanged.
	Hard *raftpb.HardState
	// Sync says that everything so far must be durable before the answer.
	Sync bool
	// Snapshot, if not nil, replaces log and state before the entries are appended.
	Snapshot *raftpb.Snapshot
	// ClearCut says that the cut at the end of the log is settled once Hard is durable.
	ClearCut bool
	// Taken, if not nil, is the last entry of a snapshot of this member's own state. The log notes it.
	Taken *Position
	// Release lets the log drop entries up to this index, once everything so far is durable; 0 drops nothing.
	Release uint64
	// Ended says that the Node has already carried out what follows this append, because none of it had to wait for the
	// disk. No Appended is expected.
	Ended bool
	// responses go to peers, or back into raft, when the step is durable.
	responses []*raftpb.Message
}

// Apply is a series of committed entries.
type Apply struct {
	Entries   []*raftpb.Entry
	responses []*raftpb.Message
}

// ReadReady lets reads go on once everything up to Index is applied.
type ReadReady struct {
	IDs   []uint64
	Index uint64
}

// LeaseAnswer is the leader's answer about one id of a LeaseQuery.
type LeaseAnswer struct {
	Number uint64
	At     int // position of the id in the query
	// Known is false if there is no such session or lease, or if it has ended since.
	Known bool
	// LeftMS is the time that it has left, if the query asked for that.
	LeftMS int64
}

// Reset empties the effects for the next Step, and keeps their memory.
func (fx *Effects) Reset() {
	clear(fx.Apply) // An Apply would keep the whole tail of the log in memory.
	*fx = Effects{
		Send: fx.Send[:0], SendSnapshot: fx.SendSnapshot[:0], Append: fx.Append[:0], Apply: fx.Apply[:0],
		ReadReady: fx.ReadReady[:0], NotDone: fx.NotDone[:0], Refused: fx.Refused[:0], Unknown: fx.Unknown[:0], Answers: fx.Answers[:0],
	}
}

// PeerURLs returns the peer URLs of members by id, without those of self. A transport links with these.
func PeerURLs(members []state.Member, self uint64) map[uint64][]string {
	peers := make(map[uint64][]string, len(members))
	for _, m := range members {
		if m.ID != self {
			peers[m.ID] = m.PeerURLs
		}
	}
	return peers
}
