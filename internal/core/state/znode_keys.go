package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// The tree as keys.
//
// The tree is mounted among etcd's keys at a prefix, such as "/zk": the znode /a/b is the key /zk/a/b. Every key that
// begins with the prefix belongs to the tree. A range that has only such keys reads the tree. All other keys and ranges
// are plain. So a client that reads, watches or deletes everything finds plain keys only.
//
// ZooKeeper's rules for the tree also apply to etcd's writes. Its counters, quotas and events change as if a ZooKeeper
// client had written:
//
//   - A key must be a valid path. The root, /zookeeper and what is below it have no keys.
//   - A put creates missing parents as implicit znodes. They look persistent, but the command that removes the last
//     child of one removes it too, unless a client has written to it by then. An edit may create one before its
//     children: then it waits for them.
//   - A put that names a lease creates an ephemeral znode. If the znode exists, the put must name its owner.
//   - New znodes, implicit ones included, have the access list of the nearest existing znode above them.
//   - A znode with children cannot be deleted. But a txn or a range may delete both, in any order, so what counts is
//     the end of the command. Until then the deletion is pending: readers within the txn do not see the znode, and
//     nothing can be put at or below it.

// mount is the place of the tree among the keys. The zero mount covers no key.
type mount struct {
	prefix string // begins every key of the tree; empty if the tree has no keys
	end    string // the first key behind them; empty if there is none
}

// mountAt returns the mount at a prefix.
func mountAt(prefix string) mount {
	b := []byte(prefix)
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] < 0xff {
			b[i]++
			return mount{prefix: prefix, end: string(b[:i+1])}
		}
	}
	return mount{prefix: prefix}
}

// covers says whether a key belongs to the tree, also if it is no valid path.
func (t *mount) covers(key string) bool { return t.prefix != "" && strings.HasPrefix(key, t.prefix) }

// coversSpan says whether the keys of a span belong to the tree.
func (t *mount) coversSpan(s span) bool {
	if s.single || !t.covers(s.from) {
		return t.covers(s.from)
	}
	return t.end == "" || s.to != "" && s.to <= t.end
}

// paths returns the paths of a span of keys of the tree.
func (t *mount) paths(s span) span {
	p := span{from: s.from[len(t.prefix):], single: s.single}
	switch {
	case s.single:
	case s.to != "" && s.to <= s.from:
		p.to = "\x00" // empty, as no path is below it
	case strings.HasPrefix(s.to, t.prefix):
		p.to = s.to[len(t.prefix):]
	}
	return p
}

// inTree says whether a key belongs to the tree.
func (m *Machine) inTree(key string) bool { return m.mount.covers(key) }

// spanInTree says whether the keys of a span belong to the tree.
func (m *Machine) spanInTree(s span) bool { return m.mount.coversSpan(s) }

// reserved says that the znode at a valid path has no key, even if the tree has keys.
func reserved(path string) bool {
	return path == rootPath || path == systemPath || strings.HasPrefix(path, systemPath+"/")
}

// hasKey says whether the node at path is a key.
func (m *Machine) hasKey(path string) bool { return m.mount.prefix != "" && !reserved(path) }

// pathOf returns the path of a key of the tree that is to be written.
func (m *Machine) pathOf(key string) (string, Code) {
	path := key[len(m.mount.prefix):]
	if reason := validPath(path); reason != "" {
		return "", m.refuse(InvalidPath, key, reason)
	}
	if reserved(path) {
		return "", m.refuse(TreeConflict, key, "node is reserved")
	}
	return path, OK
}

// refuse notes the reason for the client, and returns the code.
func (m *Machine) refuse(code Code, key, reason string) Code {
	m.cmd.detail = shortened(key) + ": " + reason
	return code
}

// shortened returns a key as a message can show it. Of a long one it returns the beginning.
func shortened(key string) string {
	const shown = 256
	if len(key) > shown {
		key = key[:shown] + "…"
	}
	return strings.ToValidUTF8(key, "\uFFFD")
}

// scanNodes is scan for the znodes that are keys.
func (m *Machine) scanNodes(s span, seq uint64, p *stepper, fn func(*treeVersion) bool) {
	const behindSystem = systemPath + "0" // '0' follows '/'
	if s.single {
		if !reserved(s.from) {
			scan(treeOf(m), s, seq, p, fn)
		}
		return
	}
	on := true
	keys := func(v *treeVersion) bool {
		on = reserved(v.Key()) || fn(v)
		return on
	}
	low, high := s, s
	if low.to == "" || low.to > systemPath+"/" {
		low.to = systemPath + "/"
	}
	if high.from < behindSystem {
		high.from = behindSystem
	}
	scan(treeOf(m), low, seq, p, keys)
	if on {
		scan(treeOf(m), high, seq, p, keys)
	}
}

// isDeletePending says whether the present command has deleted a znode that still waits for its children to go.
func (m *Machine) isDeletePending(path string) bool {
	_, is := m.cmd.pendingDeletes[path]
	return is
}

// checkPutNode is checkPut for a key of the tree. A put may only name a session if that already owns the znode.
func (m *Machine) checkPutNode(c *command.Put) Code {
	path, code := m.pathOf(c.Key)
	if code != OK {
		return code
	}
	z := m.node(path)
	owned := z != nil && z.owner == c.Lease
	switch {
	case c.Lease != 0 && !owned && m.leases.grant(c.Lease) == nil:
		return LeaseNotFound
	case (c.IgnoreValue || c.IgnoreLease) && z == nil:
		return KeyNotFound
	}
	return OK
}

// putNodeKey writes a key of the tree: it sets a node's data or creates the node.
func (m *Machine) putNodeKey(c *command.Put) (Code, any) {
	path, code := m.pathOf(c.Key)
	if code != OK {
		return code, nil
	}
	if m.isDeletePending(path) {
		return m.refuse(TreeConflict, c.Key, "node was deleted by the same transaction"), nil
	}
	data := c.Value
	if data == nil {
		data = []byte{} // a put of nothing is empty, not ZooKeeper's null
	}
	z := m.node(path)
	if z == nil {
		if c.IgnoreValue || c.IgnoreLease {
			return KeyNotFound, nil
		}
		return m.createKey(c, path, data), m.plainPut
	}
	if code := m.maySetKey(c, path, z); code != OK {
		return code, nil
	}
	if c.IgnoreValue {
		data = z.data
	}
	if code := m.mayGrow(path, len(data), z); code != OK {
		return m.refuse(code, c.Key, "quota exceeded"), nil
	}
	m.setZnode(treeOf(m).Get(path), data)
	if !c.PrevKV {
		return OK, m.plainPut
	}
	prev := row{key: path, node: z}.keyValue(m.mount.prefix, false)
	return OK, &PutResult{Prev: &prev}
}

// maySetKey checks a put on an existing znode.
func (m *Machine) maySetKey(c *command.Put, path string, z *znode) Code {
	if code := m.mayDo(z.acl, command.PermWrite); code != OK {
		return code
	}
	if c.PrevKV {
		if code := m.mayDo(z.acl, command.PermRead); code != OK {
			return code
		}
	}
	if !c.IgnoreLease && c.Lease != z.owner {
		return m.refuse(TreeConflict, c.Key, "lease is not the owner of the node")
	}
	return OK
}

// parentsMax limits the missing parents that one command creates, in bytes, from feature level 4 on. It is enough for
// some 50,000 short ones.
const parentsMax = 16 << 20

// createKey creates a znode and its missing parents.
func (m *Machine) createKey(c *command.Put, path string, data []byte) Code {
	nearestPath := m.nearestNode(ParentOf(path))
	ancestor, end := *m.node(nearestPath), len(strings.TrimSuffix(nearestPath, rootPath))
	missing := levels(path[end:]) - 1
	if code := m.mayDo(ancestor.acl, command.PermCreate); code != OK {
		return code
	}
	switch {
	case m.isDeletePending(nearestPath):
		return m.refuse(TreeConflict, c.Key, "parent was deleted by the same transaction")
	case ancestor.kind == ephemeral:
		return m.refuse(TreeConflict, c.Key, "parent is ephemeral")
	case c.Lease < 0:
		return m.refuse(TreeConflict, c.Key, "id of the lease is negative")
	}
	if code := m.mayMakeParents(c.Key, path, missing); code != OK {
		return code
	}
	if code := m.checkNodesQuota(path, data, ancestor.acl, missing); code != OK {
		return m.refuse(code, c.Key, "quota exceeded")
	}
	for range missing {
		end = partEnd(path, end+1)
		m.createZnode(path[:end], znode{data: []byte{}, acl: ancestor.acl, kind: implicit})
		m.steps.yieldIfDue()
	}
	z := znode{data: data, acl: ancestor.acl}
	if c.Lease != 0 {
		z.kind, z.owner = ephemeral, c.Lease
	}
	m.createZnode(path, z)
	return OK
}

// mayMakeParents says whether a znode may be created where a number of parents are missing.
func (m *Machine) mayMakeParents(key, path string, missing int) Code {
	if m.tooDeep(path) {
		return m.refuse(InvalidPath, key, deepReason)
	}
	m.cmd.parents += missing * (recordBytes + len(path))
	if m.cmd.parents > parentsMax && m.level >= command.LevelCommandBounds {
		return m.refuse(TreeConflict, key, "too many parents are missing for one request")
	}
	return OK
}

// checkNodesQuota says whether a znode with data may be created, with a number of implicit ones above it. From feature
// level 5 on it counts the access list that all of them get. Otherwise small puts below a long list could fill the
// tree.
func (m *Machine) checkNodesQuota(path string, data []byte, acl *accessList, parents int) Code {
	code, lists := m.mayGrow(path, len(data), nil), 0
	if m.level >= command.LevelDeclarations {
		lists = (parents + 1) * int(acl.excess)
	}
	if code != OK || parents+lists == 0 {
		return code
	}
	if code := m.checkTreeQuota((parents+1)*(recordBytes+len(path)) + len(data) + lists); code != OK {
		return code
	}
	if m.settings.EnforceQuota && m.overHardLimit(path, int64(len(data)), int64(parents)+1) {
		return QuotaExceeded
	}
	return OK
}

// deleteNodeKeys deletes keys of the tree. In the order of paths, children are behind their parents, so it goes
// backwards.
func (m *Machine) deleteNodeKeys(c *command.DeleteRange, s span) (Code, any) {
	if s.single {
		if _, code := m.pathOf(s.from); code != OK {
			return code, nil
		}
	}
	res := &DeleteRangeResult{}
	if c.PrevKV {
		rd := rangeRead{view: m.txnView(), caller: m.cmd.caller, seq: m.seq, strict: true, steps: m.txnView().stepper()}
		code := rd.each(s, func(r row) bool {
			res.Prev = append(res.Prev, r.keyValue(m.mount.prefix, false))
			return true
		})
		if code != OK {
			return code, nil
		}
	}
	var paths []string
	m.scanNodes(m.mount.paths(s), m.seq, &m.steps, func(v *treeVersion) bool {
		if !m.isDeletePending(v.Key()) {
			paths = append(paths, v.Key())
		}
		return true
	})
	for _, path := range slices.Backward(paths) {
		if code := m.deleteNode(path); code != OK {
			return code, nil
		}
		m.steps.yieldIfDue()
	}
	res.Deleted = int64(len(paths))
	return OK, res
}

// deleteNode deletes one znode. If it has children, the deletion is pending.
func (m *Machine) deleteNode(path string) Code {
	if code := m.mayDo(m.node(ParentOf(path)).acl, command.PermDelete); code != OK {
		return code
	}
	if m.node(path).children == 0 {
		m.removeZnode(path)
		return OK
	}
	if m.cmd.pendingDeletes == nil {
		m.cmd.pendingDeletes = make(map[string]struct{})
	}
	m.cmd.pendingDeletes[path] = struct{}{}
	m.cmd.wroteKey = true // the header of its response shows the new revision already
	return OK
}

// finishDeletes completes the pending deletions when the command has done everything else. It refuses the command if
// one of the znodes still has children.
func (m *Machine) finishDeletes() Code {
	paths := slices.Sorted(maps.Keys(m.cmd.pendingDeletes))
	for _, path := range slices.Backward(paths) {
		if m.node(path).children > 0 {
			return m.refuse(TreeConflict, m.mount.prefix+path, "node has children")
		}
		m.removeZnode(path)
		m.steps.yieldIfDue()
	}
	m.cmd.pendingDeletes = nil
	return OK
}
