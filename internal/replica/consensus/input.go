package consensus

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

// Input is what can happen to a Node. The set is closed.
type Input interface{ input() }

// Begin is the first input. It starts what was decided when the Node was made, such as an election of the only voter.
type Begin struct{}

// Tick says that one tick of time has passed.
type Tick struct{}

// Frame is a frame from another member. The Node owns Data from then on.
type Frame struct {
	From uint64
	Data []byte
}

// Propose brings commands that are to go into the log.
type Propose struct{ Commands []EncodedCommand }

// EncodedCommand is an encoded proposal, and what the Node must know of it.
type EncodedCommand struct {
	Number  uint64
	Encoded []byte
	// Work is added to its size while it takes turns. It is PendingCommands.Work at its submission.
	Work int64
	// ScanWork is what all live keys in its ranges would cost.
	ScanWork int64
	// Call is nil if the client cannot give up.
	Call command.Call
	// LeaderOnly commands (expiry and the like) are not done if this member is not the leader.
	LeaderOnly bool
	// Grows says that the command is refused while the disks of the cluster are full; see command.Grows.
	Grows bool
	// Change says that it is a command.ChangeMembers. These have a queue of their own.
	Change bool
	// forwarded commands came from another member.
	forwarded bool
	// flow is the client, and urgent says that the command need not wait for its turn: see Node.submit.
	urgent bool
	flow   fair.Flow
}

// A run of a member numbers its commands from Incarnation << commandBits on, and its read rounds and reports from
// Incarnation << requestBits. It must not reach the numbers of the next run, which would take an answer to this run
// for its own. There are enough numbers for 100,000 commands a second for four months, and for 1000 rounds or reports
// a second for seven weeks.
const (
	commandBits = 40
	requestBits = 32
)

// FirstCommand returns the number after which a run of a member numbers its commands.
func FirstCommand(incarnation uint64) uint64 { return incarnation << commandBits }

// Read asks for a read index. ReadReady returns the ID.
type Read struct{ ID uint64 }

// CancelRead says that no caller waits for a Read any more.
type CancelRead struct{ ID uint64 }

// Appended says that an Append is durable and that its snapshot, if it has one, is installed. An Append without a
// snapshot may be reported before an earlier one that has a snapshot.
type Appended struct {
	Append *Append
	// Leases, Members, Bootstrapped and Digest describe the installed snapshot.
	Leases       []state.LeaseChange
	Members      state.Membership
	Bootstrapped bool
	Digest       uint64
}

// Applied says that the entries of an Apply have been applied.
type Applied struct {
	Apply *Apply
	// Changes are the configuration changes among the entries, in order. Raft gets each of them before it hears that
	// the entries are applied.
	Changes []*raftpb.ConfChangeV2
	// ConfIndex is the index of the last configuration change among them, even of a refused one; 0: none.
	ConfIndex uint64
	// Members are the members of the cluster. MembersChanged says that they may differ from before.
	Members        state.Membership
	MembersChanged bool
	// Leases are the changes of sessions and leases.
	Leases []state.LeaseChange
	// Digests are the digests of the state after each entry.
	Digests []uint64
	// Bootstrapped says that the cluster has its settings.
	Bootstrapped bool
}

// SnapshotTaken says that a snapshot of this member's own state is durable.
type SnapshotTaken struct {
	Index, Term uint64
	Conf        *raftpb.ConfState
	// BackupFrom is the first entry that stays for the backups until the next snapshot; 0 for none.
	BackupFrom uint64
}

// DropLog asks to drop the log up to an entry, as far as a snapshot covers it, also if other members still need it.
type DropLog struct{ Index uint64 }

// SnapshotUnreadable says that a snapshot of this member's own state cannot be read any more.
type SnapshotUnreadable struct{ Index uint64 }

// SnapshotReceived says that a snapshot from another member is durable here. Message is the frame that announced it.
type SnapshotReceived struct {
	From    uint64
	Message []byte
}

// SnapshotSent ends a SendSnapshot.
type SnapshotSent struct {
	To uint64
	OK bool
}

// Unreachable says that a frame to another member was dropped.
type Unreachable struct{ To uint64 }

// PeerExited says that the process of another member has ended: its machine answers, and nothing listens there.
type PeerExited struct{ ID uint64 }

// Touched reports the sessions and leases whose clients were active at this member up to UpToMS, in MonotonicMS, and
// that no earlier Touched had. Those of the very millisecond UpToMS may be missing.
type Touched struct {
	IDs    []int64
	UpToMS int64
}

// LeaseQuery asks the leader about sessions or leases. There is one LeaseAnswer for each id, unless the query is
// cancelled.
type LeaseQuery struct {
	Number uint64
	IDs    []int64
	// Renew gives them their whole TTL again. Otherwise the query asks how much time they have left.
	Renew bool
}

// CancelLeaseQuery says that no caller waits for the answers to a LeaseQuery any more.
type CancelLeaseQuery struct{ Number uint64 }

// ShortenLeases tells a leader to take Ticks from the time that sessions and leases have left. Only tests send it, when
// they move the clock of a member.
type ShortenLeases struct {
	IDs   []int64
	Ticks int64
}

// Transfer asks the leader to transfer leadership to another member. To 0 lets the leader choose.
type Transfer struct{ To uint64 }

// DiskSpace says whether the disk of this member has less free space than its reserve.
type DiskSpace struct {
	Low bool
	// KeepFrom is the first entry that there is space to keep below a snapshot; 0 for no limit.
	KeepFrom uint64
}

// CommittedElsewhere says that another member has committed the log up to Index.
type CommittedElsewhere struct{ Index uint64 }

func (Begin) input()              {}
func (Tick) input()               {}
func (Frame) input()              {}
func (Propose) input()            {}
func (Read) input()               {}
func (CancelRead) input()         {}
func (Appended) input()           {}
func (Applied) input()            {}
func (SnapshotTaken) input()      {}
func (DropLog) input()            {}
func (SnapshotUnreadable) input() {}
func (SnapshotReceived) input()   {}
func (SnapshotSent) input()       {}
func (Unreachable) input()        {}
func (PeerExited) input()         {}
func (Touched) input()            {}
func (LeaseQuery) input()         {}
func (CancelLeaseQuery) input()   {}
func (ShortenLeases) input()      {}
func (Transfer) input()           {}
func (DiskSpace) input()          {}
func (CommittedElsewhere) input() {}
