package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// kind is the type of a znode.
type kind int

const (
	persistent kind = iota
	ephemeral
	container
	ttl
	// implicit nodes were created because an etcd client put a key below them. They are deleted together with their
	// last child.
	implicit
)

// node is one version of a znode. It does not have the number of its children, which is counted when it is needed.
type node struct {
	kind  kind
	owner int64 // session of an ephemeral node
	ttlMS int64 // TTL of a TTL node
	data  []byte
	acl   []command.ACL

	czxid, mzxid, pzxid int64
	ctime, mtime        int64
	// set is when the data was written, in steady time.
	set               int64
	version, aversion int32
	// creates is the number of children ever created.
	creates int32
	// isHeld says that an empty container stays, because of an edit.
	isHeld bool

	createRevision, modRevision int64
}

// configPath is where ZooKeeper's clients find the members.
const configPath = "/zookeeper/config"

// firstNodes returns the nodes of an empty tree (org.apache.zookeeper.server.DataTree).
func firstNodes() map[string]*node {
	return map[string]*node{
		"/":                {data: []byte{}, acl: openACL},
		"/zookeeper":       {data: []byte{}, acl: openACL},
		"/zookeeper/quota": {data: []byte{}, acl: openACL},
		configPath:         {data: []byte{}, acl: readOnly, version: -1, aversion: -1},
	}
}

// node returns the live node at a path from a client, or nil if there is none.
func (m *Model) node(path string) *node { return m.nodes.live[canonical(path)] }

// children returns the names of a node's children, sorted.
func (m *Model) children(path string) []string {
	prefix := strings.TrimSuffix(path, "/") + "/"
	names := m.nodes.paths(func(p string, _ *node) bool {
		return len(p) > len(prefix) && strings.HasPrefix(p, prefix) && strings.IndexByte(p[len(prefix):], '/') < 0
	})
	for i, p := range names {
		names[i] = p[len(prefix):]
	}
	return names
}

// stat returns the Stat of a node, as clients see it.
func (m *Model) stat(path string, n *node) state.Stat {
	children := int32(len(m.children(path)))
	return state.Stat{
		Czxid: n.czxid, Mzxid: n.mzxid, Pzxid: n.pzxid, Ctime: n.ctime, Mtime: n.mtime,
		Version: n.version, Cversion: 2*n.creates - children, Aversion: n.aversion,
		EphemeralOwner: n.owner, DataLength: int32(len(n.data)), NumChildren: children,
	}
}

// nextVersion returns the next version. It skips -1, which means any version (ZOOKEEPER-4743).
func nextVersion(v int32) int32 {
	if v == -2 {
		return 0
	}
	return v + 1
}

// setNode replaces the node at a path. nil deletes it. If asKey is true and the node is also a key, the revision
// changes.
func (m *Model) setNode(path string, n *node, asKey bool) {
	if n == nil {
		acl := m.nodes.live[path].acl
		life := lifeOf(path, m.nodes.live[path])
		m.current.lastACLs[path], m.current.lastACLs[life] = acl, acl
		m.current.atEnd = append(m.current.atEnd, func() { m.lastACLs[path], m.lastACLs[life] = acl, acl })
	}
	m.nodes.set(path, n)
	if asKey && m.hasKey(path) {
		m.current.wroteKey = true
	}
}

// latestACL returns the ACL that decides who may read the history of a node, or nil if there is none.
func (m *Model) latestACL(path string) []command.ACL {
	if n := m.nodes.live[path]; n != nil {
		return n.acl
	}
	if m.membership.level < command.LevelEdits {
		return nil
	}
	if acl, is := m.current.lastACLs[path]; is {
		return acl
	}
	return m.lastACLs[path]
}

// lifeOf returns a name for latestACL that no later node at the same path has.
func lifeOf(path string, n *node) string { return fmt.Sprint(n.czxid, path) }

// addNode creates a node and updates its parent.
func (m *Model) addNode(path string, n node) *node {
	n.czxid, n.mzxid, n.pzxid = m.current.zxid, m.current.zxid, m.current.zxid
	n.ctime, n.mtime, n.set = m.timeMS, m.timeMS, m.steadyMS
	if m.hasKey(path) {
		n.createRevision, n.modRevision = m.current.rev, m.current.rev
	}
	m.setNode(path, &n, true)
	parentACL := m.touchParent(path, true)
	m.event(state.NodeCreated, path, n.acl, parentACL)
	return &n
}

// changeData writes new data to a node.
func (m *Model) changeData(path string, data []byte) *node {
	n := *m.nodes.live[path]
	n.data = data
	n.version = nextVersion(n.version)
	n.mzxid, n.mtime, n.set = m.current.zxid, m.timeMS, m.steadyMS
	if m.hasKey(path) {
		n.modRevision = m.current.rev
	}
	if n.kind == implicit {
		n.kind = persistent
	}
	m.setNode(path, &n, true)
	m.event(state.NodeDataChanged, path, n.acl, nil)
	return &n
}

// dropNode deletes a node.
func (m *Model) dropNode(path string) {
	acl := m.nodes.live[path].acl
	m.setNode(path, nil, true)
	parentACL := m.touchParent(path, false)
	m.event(state.NodeDeleted, path, acl, parentACL)
}

// touchParent updates the parent of a node that was created or deleted. It returns the ACL of the parent.
func (m *Model) touchParent(path string, created bool) []command.ACL {
	parent := m.nodes.live[parentOf(path)]
	if parent == nil {
		return nil
	}
	p := *parent
	p.pzxid = m.current.zxid
	if created {
		p.creates++
	} else {
		p.isHeld = m.current.holds && !m.current.deletesAsClient
	}
	m.setNode(parentOf(path), &p, false)
	return p.acl
}

func (m *Model) event(t state.EventType, path string, acl, parentACL []command.ACL) {
	m.current.events = append(m.current.events, state.Event{Type: t, Path: path, Zxid: m.current.zxid, ACL: acl, ParentACL: parentACL})
}

// finish does what can be decided only at the end of a command. It deletes the nodes in deletedParents, if they have no
// children left. Then it deletes implicit nodes that have lost their last child, in the order in which they lost it.
//
// A tree that follows a ZooKeeper takes nothing else, nor do keys that follow an etcd.
func (m *Model) finish(c command.Command) state.Code {
	if c.Kind() != command.KindReplay && m.follows() &&
		slices.ContainsFunc(slices.Collect(maps.Keys(m.nodes.before)), func(path string) bool { return path != configPath }) {
		return state.FollowsZooKeeper
	}
	if m.followsEtcd() && len(m.keys.before) > 0 {
		return state.FollowsEtcd
	}
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(m.current.deletedParents))) {
		if len(m.children(path)) > 0 {
			return state.TreeConflict
		}
		m.dropNode(path)
	}
	for _, e := range m.current.events {
		if e.Type != state.NodeDeleted || m.follows() && m.membership.level >= command.LevelCounters {
			continue
		}
		for path := e.Path; path != "/"; {
			path = parentOf(path)
			n := m.nodes.live[path]
			if n == nil || n.kind != implicit || len(m.children(path)) > 0 || m.tooDeep(path) {
				break
			}
			m.dropNode(path)
		}
	}
	return state.OK
}

// maxTTL is the longest TTL of a node, in milliseconds (org.apache.zookeeper.server.EphemeralType).
const maxTTL = 1<<40 - 1

// reap deletes a container or TTL node, if it is still the same node and no longer needed.
func (m *Model) reap(c *command.Reap) state.Code {
	n := m.nodes.live[c.Path]
	switch {
	case n == nil || n.czxid != c.Czxid || len(m.children(c.Path)) > 0:
		return state.Stale
	case n.kind == ttl && m.steadyMS-n.set <= n.ttlMS:
		return state.Stale
	case n.kind == container && (n.creates == 0 || n.isHeld):
		// A container that never had a child is not deleted (org.apache.zookeeper.server.ContainerManager).
		return state.Stale
	case n.kind != container && n.kind != ttl:
		return state.Stale
	}
	m.dropNode(c.Path)
	return state.OK
}

// sequenceName returns what a sequential create appends to its path.
func sequenceName(creates int32) string {
	const digits = 10
	s := make([]byte, digits)
	for i := digits - 1; i >= 0; i-- {
		s[i] = byte('0' + creates%10)
		creates /= 10
	}
	return string(s)
}

// kindOf returns the type of node for the flags of a create. ok is false for flags that ZooKeeper does not know.
func kindOf(flags int32) (k kind, sequential, ok bool) {
	switch flags {
	case command.FlagPersistent:
		return persistent, false, true
	case command.FlagSequential:
		return persistent, true, true
	case command.FlagEphemeral:
		return ephemeral, false, true
	case command.FlagEphemeralSequential:
		return ephemeral, true, true
	case command.FlagContainer:
		return container, false, true
	case command.FlagTTL:
		return ttl, false, true
	case command.FlagPersistentSequentialTTL:
		return ttl, true, true
	default:
		return 0, false, false
	}
}

// validTTL returns whether a TTL in milliseconds is valid for the type of node.
func validTTL(k kind, ms int64) bool {
	if k == ttl {
		return ms > 0 && ms <= maxTTL
	}
	return ms < 0
}
