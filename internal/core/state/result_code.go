package state

// Code says how a command ended. Each adapter maps every code to its protocol's own number or
// status; a code that cannot reach a protocol is mapped to its internal error.
type Code uint16

// The codes.
const (
	OK Code = iota

	// Refusals in etcd's terms.

	// KeyNotFound: IgnoreValue or IgnoreLease on a key that does not exist.
	KeyNotFound
	// LeaseNotFound: no such lease.
	LeaseNotFound
	// LeaseExists: the ID of a grant is taken.
	LeaseExists
	// Compacted: the revision is below the floor of its history.
	Compacted
	// FutureRevision: the revision is above the current one.
	FutureRevision
	// NoSpace: the quota of plain keys is used up, or the NOSPACE alarm is on.
	NoSpace
	// PermissionDenied: a role or an ACL forbids it to an etcd caller.
	PermissionDenied
	// Corrupt: the CORRUPT alarm is on, and etcd's commands are refused until it is cleared.
	Corrupt
	// AuthOld: the caller's user has got another password since it logged in, or is gone.
	AuthOld

	// TooMuchRead: the operations of a txn go through more data than one txn may.
	TooMuchRead
	// TooManyAlarms: no more alarms can be raised on request.
	TooManyAlarms
	// TooManyRights: users and roles would be larger together than they may be.
	TooManyRights

	// Errors of etcd about users and roles.

	// UserEmpty: the caller must log in, and has not; or a user to add has no name.
	UserEmpty
	// UserNotFound: no such user.
	UserNotFound
	// UserExists: there is a user of that name.
	UserExists
	// RoleEmpty: a role to add has no name.
	RoleEmpty
	// RoleNotFound: no such role.
	RoleNotFound
	// RoleExists: there is a role of that name.
	RoleExists
	// RoleNotGranted: the user does not have the role.
	RoleNotGranted
	// PermissionNotGranted: the role has no permission for exactly that range.
	PermissionNotGranted
	// InvalidAuthChange: root would be locked out, or a range of keys is not valid.
	InvalidAuthChange
	// NoRootUser: authentication cannot be turned on without the user root.
	NoRootUser
	// NoRootRole: authentication cannot be turned on if the user root does not have the role root.
	NoRootRole

	// Refusals of an etcd call on the znode tree.

	// InvalidPath: the key lies under the tree prefix but is no valid path.
	InvalidPath
	// TreeConflict: the tree's own rules forbid it: an ephemeral parent, children that would be
	// orphaned, another owner, a reserved node.
	TreeConflict

	// Refusals in ZooKeeper's terms (org.apache.zookeeper.KeeperException.Code).

	// NoNode: no such znode, or no parent.
	NoNode
	// NodeExists: the znode is there already.
	NodeExists
	// NotEmpty: the znode has children.
	NotEmpty
	// BadVersion: the expected version does not match.
	BadVersion
	// NoAuth: the ACL forbids it to a ZooKeeper caller.
	NoAuth
	// InvalidACL: the access list is empty or has an unknown scheme or a bad id.
	InvalidACL
	// BadArguments: a bad path, flag or TTL, or a reserved node.
	BadArguments
	// Unimplemented: TTL nodes while they are switched off.
	Unimplemented
	// NoChildrenForEphemerals: the parent is ephemeral.
	NoChildrenForEphemerals
	// QuotaExceeded: a hard quota of the node's subtree, or the tree's own limit.
	QuotaExceeded
	// SessionExpired: no such session, or it is closing.
	SessionExpired
	// SessionExists: the ID of an OpenSession is taken.
	SessionExists
	// SessionMoved: the command belongs to an older generation of its session.
	SessionMoved
	// SequenceGap: an earlier command of the same connection was lost, or this one is a repeat. Nothing was done. The
	// connection must be closed.
	SequenceGap
	// RuntimeInconsistency: an operation behind the one that made a Multi fail.
	RuntimeInconsistency
	// FollowsZooKeeper: the tree is a copy of that of a running ZooKeeper, and is written there.
	FollowsZooKeeper
	// FollowsEtcd: the plain keys are a copy of those of a running etcd, and are written there.
	FollowsEtcd

	// Defective: the command broke a rule of this program and was undone; see UndoDefects.
	Defective

	// Changed: an item of an Edit is not as its condition says. Result.Detail has the index of the item, as for every
	// refusal of an Edit that is about one item.
	Changed

	// Outcomes of internal commands.

	// Stale: an Expire or Reap that no longer matches the state; nothing was done.
	Stale
	// NotBootstrapped: the cluster has no settings yet.
	NotBootstrapped

	// Refusals of a change of members.

	// MemberExists: the id of a member to add is taken, or was.
	MemberExists
	// PeerURLTaken: another member has one of the peer URLs.
	PeerURLTaken
	// MemberNotFound: no such member, or it was removed.
	MemberNotFound
	// BadMemberChange: the change is not possible, such as one that leaves no voter.
	BadMemberChange
	// QuorumAtRisk: after the change, too few voters would be reachable to decide anything.
	QuorumAtRisk
	// NotCaughtUp: a member that is to vote lacks entries; Result.Detail says how many.
	NotCaughtUp

	// Incomplete: a read is refused, because the data are being copied from a source. No command has this result.
	Incomplete
	// AmbiguousTime: a read is refused, because the clock has shown its time twice. No command has this result.
	AmbiguousTime

	// codes is the number of codes.
	codes
)

// codeNames are for people and tests; the adapters have the texts of the protocols.
var codeNames = [codes]string{
	OK: "ok", KeyNotFound: "key not found", LeaseNotFound: "lease not found", LeaseExists: "lease exists",
	Compacted: "compacted", FutureRevision: "future revision", NoSpace: "no space",
	PermissionDenied: "permission denied", AuthOld: "auth revision is old", Corrupt: "corrupt cluster",
	TooMuchRead: "the operations of the txn read more than 2 GiB or 22 million keys", TooManyAlarms: "too many alarms are on",
	TooManyRights: "users, roles and permissions take more than 4 MiB",
	UserEmpty:     "user name is empty", UserNotFound: "user not found", UserExists: "user exists",
	RoleEmpty: "role name is empty", RoleNotFound: "role not found", RoleExists: "role exists",
	RoleNotGranted: "role is not granted", PermissionNotGranted: "permission is not granted",
	InvalidAuthChange: "invalid change of users or roles", NoRootUser: "no user root", NoRootRole: "root lacks the role root",
	InvalidPath: "invalid path", TreeConflict: "tree conflict",
	NoNode: "no node", NodeExists: "node exists", NotEmpty: "not empty", BadVersion: "bad version",
	NoAuth: "no auth", InvalidACL: "invalid acl", BadArguments: "bad arguments",
	Unimplemented: "unimplemented", NoChildrenForEphemerals: "no children for ephemerals",
	QuotaExceeded: "quota exceeded", SessionExpired: "session expired", SessionExists: "session exists",
	SessionMoved: "session moved", SequenceGap: "sequence gap", RuntimeInconsistency: "runtime inconsistency",
	FollowsZooKeeper: "the tree follows a ZooKeeper", FollowsEtcd: "the keys follow an etcd",
	Defective: "a bug in the server: the command was undone", Changed: "changed", Stale: "stale", NotBootstrapped: "not bootstrapped",
	MemberExists: "member exists", PeerURLTaken: "peer URL is taken", MemberNotFound: "member not found",
	BadMemberChange: "bad change of members", QuorumAtRisk: "quorum at risk", NotCaughtUp: "not caught up", Incomplete: "incomplete",
	AmbiguousTime: "ambiguous time",
}

// String names the code.
func (c Code) String() string {
	if c < codes {
		return codeNames[c]
	}
	return "unknown code"
}
