package state

import "github.com/okapi-kv/okapi/internal/core/command"

// Result is what the caller of a command gets. Everything that it refers to is immutable, and may be kept and read
// while further commands are applied.
type Result struct {
	// Code is OK, or why the command was refused. A refused command has changed nothing, except the zxid where the
	// protocol says so.
	Code Code
	// Detail names the key or path and the reason, for codes whose text has them; else empty.
	Detail string
	// Revision, Zxid and Seq are the counters after this command. They are the position of the reply in the order of
	// all commands.
	Revision, Zxid int64
	Seq            uint64
	// Time is the entry's time, in milliseconds since the Unix epoch.
	Time int64
	// Body depends on the command: *PutResult, *DeleteRangeResult, *TxnResult, *LeaseResult, *AlarmResult,
	// *CreateResult, *Unchanged, *Stat (SetData and SetACL), *MultiResult or *SessionResult. It is nil if there is
	// nothing more to say, or if Code is not OK. But a Multi that failed has its MultiResult.
	Body any
	// Dropped says that Body lacks keys that the ranges of a txn have found. Either no caller on this member waits for
	// them, or the txns of the entry found too many. The command was applied.
	Dropped bool
}

// KeyValue is one version of a key as etcd clients see it.
type KeyValue struct {
	Key                         string
	CreateRevision, ModRevision int64
	// Version counts the puts since the key was created, from 1.
	Version int64
	Lease   int64
	// Value is shared with the store: read only.
	Value []byte
}

// PutResult answers a Put.
type PutResult struct {
	// Prev is the key-value before the put; nil if not asked for or if there was none.
	Prev *KeyValue
}

// DeleteRangeResult answers a DeleteRange.
type DeleteRangeResult struct {
	Deleted int64
	// Prev holds the deleted key-values in key order, if asked for.
	Prev []KeyValue
}

// RangeResult answers a Range.
type RangeResult struct {
	KVs []KeyValue
	// More says that the limit cut keys off.
	More bool
	// Count is the number of keys in the range before limit and filters.
	Count int64
}

// TxnResult answers a Txn.
type TxnResult struct {
	// Succeeded says which branch was taken.
	Succeeded bool
	// Responses has one element for each operation of the branch: *PutResult, *RangeResult,
	// *DeleteRangeResult or *TxnResult.
	Responses []any
	// Revisions[i] is the store revision after operation i, for the header of its response.
	Revisions []int64
}

// LeaseResult answers a LeaseGrant.
type LeaseResult struct {
	ID int64
	// TTL is the granted TTL in seconds.
	TTL int64
}

// Stat is ZooKeeper's Stat record (zookeeper.jute, org.apache.zookeeper.data.Stat). Cversion is the
// one that clients see, 2 × creates − children.
type Stat struct {
	Czxid, Mzxid                int64
	Ctime, Mtime                int64
	Version, Cversion, Aversion int32
	EphemeralOwner              int64
	DataLength, NumChildren     int32
	Pzxid                       int64
}

// CreateResult answers a Create.
type CreateResult struct {
	// Path is the path of the new node, with its sequence number if it has one.
	Path string
	Stat Stat
}

// Unchanged answers a Create or a Delete that need not succeed and changed nothing: the znode exists already, or cannot
// be deleted.
type Unchanged struct {
	Path string
}

// MultiResult answers a Multi, with one element for each operation, in order. If the Multi failed, operations before
// the one that failed are OK, that one has its code, and those after it have RuntimeInconsistency. Bodies is nil then.
type MultiResult struct {
	Codes []Code
	// Bodies has *CreateResult for a Create, *Stat for a SetData, *Unchanged as for single commands, and nil for
	// others.
	Bodies []any
}

// SessionResult answers OpenSession and AttachSession.
type SessionResult struct {
	ID         int64
	Password   [command.PasswordSize]byte
	TimeoutMS  int32
	Generation uint64
}

// EventType says what happened to a znode; the numbers are ZooKeeper's
// (org.apache.zookeeper.Watcher.Event.EventType).
type EventType int32

// The types of event that the server makes.
const (
	NodeCreated     EventType = 1
	NodeDeleted     EventType = 2
	NodeDataChanged EventType = 3
)

// Event is one change of one znode. Events are in the order of the operations that made them, and ZooKeeper watches are
// matched with them. A create or delete also means that the children of the parent have changed. etcd watches read the
// change log instead.
type Event struct {
	Type EventType
	Path string
	Zxid int64
	Seq  uint64
	// ACL decides which clients may learn of the event. It is that of the new znode for a create, and the last one for
	// a delete. ParentACL decides the same for the change of the parent's children. It is nil for NodeDataChanged.
	ACL, ParentACL []command.ACL
}

// Output is what one entry did: a Result for each proposal, in order, and the events and changed leases of all of them.
// Apply reuses its slices.
type Output struct {
	Results []Result
	Events  []Event
	// Leases are the sessions and leases that were opened, attached or ended.
	Leases []LeaseChange
	// TablesChanged says that the settings, the members, the users or the feature level may have changed. Commands that
	// write keys or znodes do not change them.
	TablesChanged bool
	// LargeLeases are the leases whose number of plain keys has reached Bounds.LargeKeys in this entry.
	LargeLeases []int64
}

// LeaseChange tells the leader's countdown (package lessor) what happened to a session or lease: it was granted,
// attached again, or has ended.
type LeaseChange struct {
	ID int64
	// TTLMS is the time without a touch after which it may expire, in milliseconds.
	TTLMS      int64
	Generation uint64
	Gone       bool
}

// Publication tells subscribers what one command did, or where an entry ended.
type Publication struct {
	// Proposal is the command with its caller, and Result its result. They are nil at the end of an entry. Like Events,
	// they are valid until the subscriber returns.
	Proposal *command.Proposal
	Result   *Result
	// Events are those of the command, in order.
	Events []Event
	// Leases are the sessions and leases that the entry opened, attached or ended. They are published at its end.
	Leases []LeaseChange
	// Seq, Zxid and Revision are the counters after the command.
	Seq            uint64
	Zxid, Revision int64
	// EntryEnd says that an entry ends here, or that a snapshot was installed.
	EntryEnd bool
	// Installed says that a snapshot has replaced the state. What happened in between is not published.
	Installed bool
	// Notified, if not nil, is where a subscriber adds the notifications that it has made for the command.
	Notified *int
}
