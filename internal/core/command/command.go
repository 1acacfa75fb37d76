// Package command has the commands that change the replicated state, and their encoding in the log. A command comes
// from a client or from okapi itself.
//
// The requests of both protocols are translated into these commands before they are proposed. A command has everything
// that apply needs for its decisions, including random values and the identity of the caller. So the result depends
// only on the state and the entry. The codec has versions, and golden files fix its bytes: a newer member can read what
// an older one wrote.
//
// Commands are plain values. The strings and byte slices of a decoded command refer to the bytes of the entry, which
// never change. Code that keeps one of them after apply must copy it.
package command

// Kind identifies the type of a command in the log. Numbers are never reused.
type Kind uint8

// The kinds. Those below 32 are from etcd's API, those from 32 on from ZooKeeper's, and those from 64 on are okapi's
// own.
const (
	KindPut         Kind = 1
	KindRange       Kind = 2
	KindDeleteRange Kind = 3
	KindTxn         Kind = 4
	KindCompact     Kind = 5
	KindLeaseGrant  Kind = 6
	KindLeaseRevoke Kind = 7
	KindAlarm       Kind = 8
	KindSetAuth     Kind = 9
	KindChangeUser  Kind = 10
	KindChangeRole  Kind = 11

	KindCreate        Kind = 32
	KindDelete        Kind = 33
	KindSetData       Kind = 34
	KindSetACL        Kind = 35
	KindCheck         Kind = 36
	KindMulti         Kind = 37
	KindOpenSession   Kind = 38
	KindAttachSession Kind = 39
	KindCloseSession  Kind = 40
	KindDeleteTree    Kind = 41

	KindBootstrap Kind = 64
	KindExpire    Kind = 65
	KindReap      Kind = 66

	KindPublishMember Kind = 67
	KindChangeMembers Kind = 68
	KindSetLevel      Kind = 69
	KindDeclare       Kind = 70
	KindEdit          Kind = 71
	KindFollow        Kind = 72
	KindReplay        Kind = 73
	KindFollowEtcd    Kind = 74
	KindReplayKeys    Kind = 75
	KindForget        Kind = 76
	KindRenumber      Kind = 77
	KindNoteSource    Kind = 78
)

// Command is a change of the replicated state. The implementations are those listed as kinds; other packages cannot add
// any.
type Command interface {
	// Kind returns the type of the command.
	Kind() Kind
	// appendBody appends the encoded fields to b, without the kind.
	appendBody(b []byte) []byte
	// maxSize returns an upper bound of what appendBody appends, in bytes.
	maxSize() int
}

// Protocol says through which API a command came. It decides which access rules apply.
type Protocol uint8

// The protocols.
const (
	// Internal commands are okapi's own: expiry, reaping, bootstrap. No access rule applies to them.
	Internal Protocol = 0
	// Etcd commands are checked against roles, and also against ACLs if they use a znode.
	Etcd Protocol = 1
	// ZooKeeper commands are checked against ACLs.
	ZooKeeper Protocol = 2
)

// Identity is one authenticated ZooKeeper identity of a connection, such as {"ip", "10.1.2.3"} or {"digest",
// "ann:base64(sha1)"}. The scheme "super" passes every ACL.
type Identity struct {
	Scheme, ID string
}

// SchemeAnySASL is the scheme of an extra identity. The caller gets the rights of the SASL user with this name, but is
// not that user. All clients that log in by SASL get this identity if ZooKeeper's option letAnySaslUserDoX names a
// user. It needs feature level 7.
const SchemeAnySASL = "anysasl"

// Caller is the user or client that a command runs for. The member that received the request fills it in after
// authentication, and apply trusts it.
type Caller struct {
	Protocol Protocol

	// User is the authenticated etcd user, or empty.
	User string
	// AuthRevision is the revision of the auth data with which User was authenticated.
	AuthRevision uint64

	// Identities are the identities of the ZooKeeper connection when it sent the request.
	Identities []Identity

	// Session, Generation and Sequence order the commands of one ZooKeeper connection. Sequence counts from 1 in each
	// generation of the session. Apply refuses a gap or a repeat. Session is 0 for callers without a session.
	Session    int64
	Generation uint64
	Sequence   uint64
	// Opening opens the session together with its first command. It is nil if the session is already open, or if there
	// is none.
	Opening *Opening

	// Remote is where the request came from: an IP address or a word. It is only for this member's audit log, and is
	// not stored in entries.
	Remote string
	// Connection names the client's connection to this member. It is not stored in entries either. Commands without one
	// never wait for a turn.
	Connection string
}

// Opening is the data of a session that only one member knows so far. The session's first command, with Sequence 1,
// carries it. The session stays open even if that command fails. Because both are in one entry, no session is opened
// twice.
type Opening struct {
	Password [PasswordSize]byte
	// Timeout is the negotiated timeout in milliseconds.
	Timeout int32
}

// ID is used to return a result to the caller that waits for it. The state machine ignores it.
type ID struct {
	// Member is the member that received the request, or 0 if no caller waits.
	Member uint64
	// Number is unique among all commands that Member ever proposes, even after restarts.
	Number uint64
}

// Proposal is one command with its caller and number, as stored in an entry.
type Proposal struct {
	ID      ID
	Caller  Caller
	Command Command
}

// Batch is the content of one normal Raft entry.
type Batch struct {
	// Time is the leader's wall clock at the time of the proposal, in milliseconds since the Unix epoch. It can go
	// back. 0 means no time.
	Time int64
	// Proposals are applied in order.
	Proposals []Proposal
}
