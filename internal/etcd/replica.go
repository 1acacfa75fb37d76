package etcd

import (
	"context"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Replica is what the server needs of its member. Implementations are safe for concurrent use.
// tidy: TrySubmit is Propose for callers that cannot wait, and OwnReadIndex is a part of ReadIndex.
type Replica interface {
	// Propose proposes cmd, and returns once it was applied at this member. If the state machine refused it, the reason
	// is in Result.Code. An error is a command.Outcome, which tells whether cmd may have taken effect, or wraps the
	// error of ctx. The replica owns cmd from then on.
	Propose(ctx context.Context, c command.Caller, cmd command.Command) (state.Result, error)
	// TrySubmit is Propose without waiting. If it returns nil, done is called once, with the results of Propose.
	// Otherwise nothing was done. The error is command.Overloaded if Propose would have to wait: too many
	// commands are pending, or cmd deletes many keys. done must not block.
	TrySubmit(c command.Caller, cmd command.Command, call command.Call, done func(state.Result, error)) error
	// ReadIndex returns once the local state contains everything that was acknowledged anywhere before the call. Its
	// errors are those of Propose.
	ReadIndex(ctx context.Context) error
	// OwnReadIndex is ReadIndex for what no followed etcd has a part in: members and alarms.
	OwnReadIndex(ctx context.Context) error
	// Read calls fn once with a consistent view of the local state, before it returns. fn must not block, and must not
	// keep the view. The data that it reads is immutable and may be kept.
	Read(fn func(v state.View))
	// Status returns the member's current status. It is called for each response, so it must be cheap.
	Status() Status
	// Subscribe makes the replica call wake whenever the state may have changed. By then the change can be read, and no
	// other client has seen it yet. wake must not block. The pin of the returned feed is at the current view.
	Subscribe(wake func()) Feed
}

// Feed is a subscription to the changes of the state. It has a pin: changes with a higher sequence number can be read,
// also below the floor, unless a snapshot replaces the state. Do not call its methods concurrently.
type Feed interface {
	// Move moves the pin to seq.
	Move(seq uint64)
	// Cancel ends the subscription. Call it once, and last.
	Cancel()
}

// Leases asks the leader about leases. Its errors are those of Replica.Propose; after one, leases may or may not have
// been renewed. Implementations are safe for concurrent use.
type Leases interface {
	// KeepAlive renews leases, and returns once that is certain. kept[i] tells whether there is a lease or session
	// ids[i]. If its time has just run out, KeepAlive waits until it has expired or was renewed after all. It does not
	// change ids. The error is command.Denied if the caller may not renew one of them.
	KeepAlive(ctx context.Context, caller command.Caller, ids []int64) (kept []bool, err error)
	// Remaining returns how many milliseconds are left until a lease or session may expire. known is false if there is
	// none.
	Remaining(ctx context.Context, id int64) (ms int64, known bool, err error)
	// TimesLeft is Remaining for several leases, in one round trip. The time of an unknown one is -1.
	TimesLeft(ctx context.Context, ids []int64) (ms []int64, err error)
}

// Status is the current status of a member.
type Status struct {
	// ClusterID and MemberID never change in the life of a member.
	ClusterID, MemberID uint64
	// LeaderID is the leader that this member knows; 0 if it knows none.
	LeaderID uint64
	// Term is the raft term. It never decreases.
	Term uint64
	// CommitIndex is the highest index that this member knows to be committed.
	CommitIndex uint64
	// AppliedIndex is the index of the last entry applied here.
	AppliedIndex uint64
	// DiskFull says that disks of the cluster are full. Commands that need more space are refused then.
	DiskFull bool
}
