package state

import (
	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Entry is one committed entry of the log, decoded.
type Entry struct {
	Index, Term uint64
	Batch       command.Batch
	// Wanted says, for each proposal, whether a caller on this member waits for the result; nil means all. It affects
	// nothing but Result.Dropped.
	Wanted []bool
}

// value is what the store keeps of one version of a plain key. The version's Rev is its
// mod_revision, so it is not repeated here.
type value struct {
	data    arena.Blob
	create  int64 // create_revision
	version int64 // puts since the key was created, from 1
	lease   int64 // 0: none
}

// nodeKind says when a znode ends.
type nodeKind uint8

const (
	persistent nodeKind = iota
	ephemeral           // removed when its owner ends
	container           // reaped when its last child is gone
	ttlNode             // reaped when it has no children and its TTL has passed
	implicit            // made by an etcd put below it; removed with its last child
)

// znode is what the store keeps of one version of a znode. Clients see the counters that the method stat makes of
// these.
type znode struct {
	data                []byte // nil is ZooKeeper's null
	czxid, mzxid, pzxid int64
	ctime, mtime        int64 // ms since the epoch
	create, mod         int64 // create_revision and mod_revision; 0 while the tree has no keys
	owner               int64 // session or lease of an ephemeral; else 0
	ttl                 int64 // ms, of a ttlNode; else 0
	acl                 *accessList
	version, aversion   int32
	creates             int32 // children ever created: the source of sequence names and of cversion
	children            int32
	kind                nodeKind
	// isHeld keeps an empty container until a child is deleted: see hold.
	isHeld bool
	// lead of the clock when a ttlNode was last set: mtime + lead is that time in steady time
	lead lead48
}

// accessList is an interned ACL: equal lists are one object, so a znode costs a pointer.
type accessList struct {
	entries []command.ACL
	digest  uint64 // digestACL(entries), so that the digest of a node need not walk them
	excess  int64  // the part of its size that recordBytes does not cover; see quota.go
}

// Machine is the replicated state: keys, znodes, sessions, leases, users, members and settings. Log entries change it,
// through Apply; the package comment has the rules.
//
// A Machine has no lock. Readers run only while Apply calls yield, or between two calls. The replica's Store makes sure
// of that.
type Machine struct {
	index, term uint64 // of the last applied entry
	clock       clock  // at the last applied entry
	revision    int64
	zxid        int64
	seq         uint64

	bootstrapped bool
	mount        mount // of the tree, by the settings

	aclExcess int64 // the excess of the access lists of all live znodes

	plain  any        // see plainOf
	tree   any        // see treeOf
	leases leaseTable // sessions and leases
	acls   aclTable
	tables

	reapable reapable

	// compacted is the revision below which the history of plain keys cannot be read. It is -1 before the first
	// compaction, which may therefore be at 0, as in etcd.
	compacted   int64
	hashes      compactedHashes
	treeHistory history

	// digest is the order-free sum over all live records; see digest.go.
	digest       uint64
	tablesDigest uint64 // see sumTables

	plainPut     *PutResult   // the result of every put that asks for no previous value
	prefetchList prefetchList // what the commands of the present step will look up first
	prepared     *Prepared    // for a deletion that is expected; nil if there is none

	authors  authors  // of the versions
	timeline timeline // when the versions were made

	epochs epochs

	excerpt *excerptNotes // nil unless the machine is the result of an Excerpt

	head View // what View returns: the state after the last whole command

	cmd         openCommand // the command that is being applied
	resultBytes int         // how much the txns of the present entry return of what they have read; see keepResult
	out         *Output     // results and events of the present entry
	steps       stepper     // divides commands into steps; while applying, its yield is never nil
	bounds      Bounds
	onDefect    func(Defect) // see UndoDefects
}

// tables are the small parts of the state that have no versions. What they refer to is replaced and never changed, so a
// copy of the struct keeps the old state.
type tables struct {
	settings command.Settings
	alarms   alarmTable
	members  Membership
	auth     *Auth  // never nil
	level    uint64 // the feature level

	declared []Declaration    // by member
	plan     []command.Server // see member_plan.go; nil if there is none

	following    Following    // Replay changes its checksum, which is not part of the digest
	followedEtcd FollowedEtcd // ReplayKeys changes its revisions, which are not part of the digest
	notes        sourceNotes

	historyEnd uint64 // see HistoryEnd; no result depends on it, and it is not part of the digest
}

// openCommand is the command that is being applied. Nothing of it is visible before it ends. The only counter of the
// Machine that it raises is seq, and all its writes have sequence numbers above startSeq. So a refused command is
// undone by dropping everything above startSeq.
type openCommand struct {
	index        uint64 // of its entry
	caller       *command.Caller
	kind         command.Kind
	author       uint32 // the caller's number, set with the first write; see setAuthor
	member       uint64 // the member that proposed it
	startSeq     uint64 // m.seq when the command began
	digest       uint64 // m.digest when the command began
	rev          int64  // the revision of its writes of keys: m.revision + 1
	zxid         int64  // the zxid of its writes of znodes
	clock        clock  // gives its writes of znodes their times
	wroteKey     bool   // a key was written or deleted: the revision moves
	wrotePlain   bool   // a plain key was written or deleted
	wroteTree    bool   // a znode was written or deleted, other than /zookeeper/config
	wroteConfig  bool   // /zookeeper/config was written for a change of members: the zxid moves
	quotaFull    bool   // it was refused because the quota of plain keys is used up
	dropped      bool   // its result lacks something that it has read
	holdsParents bool   // see command.Edit.HoldsParents
	settled      bool   // it has begun to change what rollback cannot undo; see UndoDefects
	detail       string // becomes Result.Detail
	events       int    // len(m.out.Events) when the command began
	leases       int    // len(m.out.Leases) when the command began
	history      int64  // m.treeHistory.total when the command began
	aclExcess    int64  // m.aclExcess when the command began
	tables       tables // those of the machine when the command began
	parents      int    // size of the missing parents that it has created, in bytes
	resultBytes  int    // m.resultBytes when the command began

	wanted     bool // a caller waits for its result on this member; see Entry.Wanted
	returnable int  // how much of what it reads a txn may still return; see keepResult

	endedLease     *lease              // session or lease that ends, or that newLease replaces
	newLease       *lease              // session or lease that is new, or has changed
	links          []leaseLink         // what to attach to leases and detach from them at the end
	prepared       []*Prepared         // prepared ranges deleted, whose keys leave their leases at the end
	removed        []string            // znodes removed, whose implicit parents may have to go too
	reapable       []string            // containers and TTL nodes that it has created
	pendingDeletes map[string]struct{} // znodes deleted as keys that still have children; see znode_keys.go
	stats          []string            // new statistics of quotas, which are counted at the end; see znode_quota.go
	aclCache       aclCache            // answers of access lists for the caller
	deferredSums   map[string]struct{} // znodes that the digest lacks until the command ends; see sumChange
}

// New returns an empty machine that has only the znodes that always exist. Its first command must be Bootstrap.
//
// The seed decides where keys are in the hash tables; see mvcc.NewSpace. Nothing else depends on it, so members may
// have different seeds, and should.
func New(seed uint64) *Machine { return NewCluster(seed, nil) }

// NewCluster returns the machine with which a new cluster of these members starts. It is equal on all of them. seed is
// as for New.
func NewCluster(seed uint64, members []Member) *Machine {
	m := newMachine(seed)
	m.members = NewMembership(members)
	m.createSystemNodes()
	m.sumTables()
	m.publish()
	return m
}

// SystemNodes is the number of znodes in a new tree.
const SystemNodes = 4

// createSystemNodes creates the znodes that every tree has, as in a fresh ZooKeeper
// (org.apache.zookeeper.server.DataTree). They do not count in the creates of their parents.
func (m *Machine) createSystemNodes() {
	open := m.acls.intern(openList())
	readable := m.acls.intern([]command.ACL{{Perms: command.PermRead, Scheme: schemeWorld, ID: anyone}})
	m.putNode(rootPath, znode{data: []byte{}, acl: open, children: 1}, false)
	m.putNode(systemPath, znode{data: []byte{}, acl: open, children: 2}, false)
	m.putNode(quotaPath, znode{data: []byte{}, acl: open}, false)
	m.putNode(configPath, znode{data: firstConfig(m.members, 0), acl: readable, version: -1, aversion: -1}, false)
}

// newMachine returns a machine with nothing in it, for New and Load.
func newMachine(seed uint64) *Machine {
	m := &Machine{
		revision:    1,
		plain:       mvcc.NewSpace(plainShape(), seed),
		tree:        mvcc.NewSpace(treeShape(), seed),
		compacted:   -1,
		treeHistory: history{floor: -1},
		plainPut:    &PutResult{},
		tables:      tables{auth: newAuth(), level: command.LevelFirst},
	}
	m.head.m, m.steps.bounds = m, &m.bounds
	m.SetBounds(Bounds{})
	return m
}
