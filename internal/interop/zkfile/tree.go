package zkfile

import (
	"path"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// tree is the data that a ZooKeeper has in memory (org.apache.zookeeper.server.DataTree), built from its files.
//
// It has no links between parents and children: these follow from the paths in the end. During the replay of
// transactions that a snapshot already has, a node can exist while its parent does not. A later transaction then makes
// the parent again.
type tree struct {
	nodes map[string]*node
	// owned has the ephemeral nodes of each session.
	owned map[int64]map[string]struct{}
	// sessions has the timeout of each session, in milliseconds.
	sessions map[int64]int32
}

// node is a znode as it stands in a snapshot.
type node struct {
	data []byte
	acl  []command.ACL // shared; nil if not known yet
	stat stat
}

// stat is org.apache.zookeeper.data.StatPersisted.
type stat struct {
	czxid, mzxid, ctime, mtime int64
	version                    int32
	creates                    int32 // ZooKeeper calls it cversion
	aversion                   int32
	owner                      int64 // a session or a mark, see isSession
	pzxid                      int64
}

// isSession reports whether the owner of a node is a session.
func isSession(owner int64) bool {
	z := state.Znode{}
	z.SetOwnerMark(owner)
	return z.Owner != 0
}

// openACL is the access list of nodes that were created without one.
var openACL = []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}

// newTree returns the tree of a new ZooKeeper.
func newTree() *tree {
	t := emptyTree()
	for _, name := range [...]string{rootPath, systemPath, quotaPath} {
		t.put(name, &node{data: []byte{}, acl: openACL})
	}
	return t
}

func emptyTree() *tree {
	return &tree{nodes: map[string]*node{}, owned: map[int64]map[string]struct{}{}, sessions: map[int64]int32{}}
}

func (t *tree) put(name string, n *node) {
	t.nodes[name] = n
	if owner := n.stat.owner; isSession(owner) {
		if t.owned[owner] == nil {
			t.owned[owner] = map[string]struct{}{}
		}
		t.owned[owner][name] = struct{}{}
	}
}

// nextCreates stands for one more than the present value of a parent's counter.
const nextCreates int32 = -1

// create makes a node, unless the snapshot already had it. creates is the new value of the parent's counter.
func (t *tree) create(name string, n *node, creates int32) {
	parent := t.nodes[path.Dir(name)]
	if parent == nil {
		return
	}
	if have := t.nodes[name]; have != nil {
		have.createAgain(n)
	} else {
		t.put(name, n)
	}
	if creates == nextCreates {
		creates = parent.stat.creates + 1
	}
	// The parent in the snapshot may be newer than this transaction.
	if creates > parent.stat.creates {
		parent.stat.creates, parent.stat.pzxid = creates, n.stat.czxid
	}
}

// createAgain replays a create on a node of the snapshot. It undoes what the replay has written there for an earlier
// node of that name. ZooKeeper before 3.6 does not log the deletion of an ephemeral node at the end of its session.
func (n *node) createAgain(created *node) {
	n.acl = created.acl // It can be missing in the snapshot. If a later one replaced it, that follows in the log.
	if n.stat.czxid != created.stat.czxid {
		return
	}
	n.stat.aversion = 0
	if n.stat.mzxid < n.stat.czxid {
		n.data, n.stat.version, n.stat.mzxid, n.stat.mtime = created.data, 0, created.stat.mzxid, created.stat.mtime
	}
}

// remove removes a node, unless the snapshot no longer had it. The parent changes in both cases.
func (t *tree) remove(name string, zxid int64) {
	parent := t.nodes[path.Dir(name)]
	if parent == nil || name == rootPath {
		return
	}
	parent.stat.pzxid = max(parent.stat.pzxid, zxid)
	if n := t.nodes[name]; n != nil {
		delete(t.nodes, name)
		delete(t.owned[n.stat.owner], name)
	}
}

// closeSession ends a session and removes its nodes. Newer servers log the paths of these nodes.
func (t *tree) closeSession(id int64, nodes []string, zxid int64) {
	delete(t.sessions, id)
	for _, name := range nodes {
		t.remove(name, zxid)
	}
	for name := range t.owned[id] { // in any order: each has the same zxid
		t.remove(name, zxid)
	}
	delete(t.owned, id)
}

// removeOrphans removes the nodes of sessions that do not exist, as ZooKeeper does when it starts
// (ZooKeeperServer.loadData). It returns their number.
func (t *tree) removeOrphans(zxid int64) (removed int) {
	for id, nodes := range t.owned { // in any order
		if _, lives := t.sessions[id]; !lives {
			removed += len(nodes)
			t.closeSession(id, nil, zxid)
		}
	}
	return removed
}

// paths returns the paths of all nodes, parents before their children.
func (t *tree) paths() []string {
	all := make([]string, 0, len(t.nodes))
	for name := range t.nodes { // in any order: sorted below
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

// digestVersion is the version of the formula in state.ZooKeeperChecksum.
const digestVersion = 2

// digest returns the checksum that ZooKeeper keeps of its tree, and writes with each transaction.
func (t *tree) digest() (sum int64) {
	for name, n := range t.nodes { // in any order: it is a sum
		sum += state.ZooKeeperChecksum(name, n.znode())
	}
	return sum
}
