package state

import "github.com/okapi-kv/okapi/internal/core/command"

// Three functions change the set of znodes and their data, for both protocols: createZnode, setZnode and removeZnode.
// They also update what follows from a change, so that no command can forget it: the parent's counters, the znodes that
// a session owns, the statistics of quotas, and the events for watches. They check nothing. Their callers have checked
// that the change is allowed.

// setZnode replaces the data of an existing znode, whose newest version is old. The data is copied. An implicit znode
// becomes persistent.
func (m *Machine) setZnode(old *treeVersion, data []byte) {
	z := old.Record
	z.data, z.kind = data, explicitKind(z.kind)
	m.rewriteZnode(old, z)
}

// rewriteZnode is like setZnode, but may also change the kind and the access list.
func (m *Machine) rewriteZnode(old *treeVersion, z znode) {
	grown := int64(len(z.data)) - int64(len(old.Record.data))
	z.version = nextVersion(z.version)
	z.mzxid, z.mtime = m.cmd.zxid, m.cmd.clock.now
	z.stampTTL(m.cmd.clock)
	made := m.putVersion(old.Key(), old, z, true)
	m.emit(NodeDataChanged, made.Key(), z.acl, nil)
	m.chargeQuota(made.Key(), grown, 0)
}

// removeZnode deletes an existing znode that has no children.
func (m *Machine) removeZnode(path string) {
	newest := treeOf(m).Get(path)
	path, z := newest.Key(), &newest.Record
	m.removeNode(newest)
	parentACL := m.countChild(treeOf(m).Get(ParentOf(path)), -1)
	if z.kind == ephemeral {
		m.detachNode(z.owner, path)
	}
	m.emit(NodeDeleted, path, z.acl, parentACL)
	m.chargeQuota(path, -int64(len(z.data)), -1)
}

// sweepImplicit deletes the znode at path if it is implicit and has no children left, and then does the same with its
// parent. It runs at the end of a command, for the parent of every removed znode. So a parent that loses its last child
// and gets another one in the same command stays.
//
// Znodes that are too deep stay too. A chain of any length may depend on one child, and while a command deletes it, all
// clients wait.
func (m *Machine) sweepImplicit(path string) {
	for {
		z := m.node(path)
		if z == nil || z.kind != implicit || z.children > 0 || m.tooDeep(path) {
			return
		}
		m.removeZnode(path)
		m.steps.yieldIfDue()
		path = ParentOf(path)
	}
}

// explicitKind returns the kind of a znode after a client has written to it: an implicit one becomes persistent.
func explicitKind(k nodeKind) nodeKind {
	if k == implicit {
		return persistent
	}
	return k
}

// emit adds an event. path is the string of the stored version. parentACL is nil if the children of the parent
// have not changed.
func (m *Machine) emit(t EventType, path string, acl, parentACL *accessList) {
	e := Event{Type: t, Path: path, Zxid: m.cmd.zxid, Seq: m.seq, ACL: acl.entries}
	if parentACL != nil {
		e.ParentACL = parentACL.entries
	}
	m.out.Events = append(m.out.Events, e)
}

// The commands. Each checks everything before its first write. The order is that of ZooKeeper's PrepRequestProcessor,
// and decides which error a client gets if there are several.

// remove deletes a znode.
func (m *Machine) remove(c *command.Delete) (Code, any) {
	if !c.IfPossible {
		return m.mustRemove(c), nil
	}
	if m.level < command.LevelClickHouse {
		return BadArguments, nil
	}
	switch code := m.mustRemove(c); code {
	case NoNode, BadVersion, NotEmpty:
		return OK, &Unchanged{Path: c.Path}
	default:
		return code, nil
	}
}

func (m *Machine) mustRemove(c *command.Delete) Code {
	parentPath, ok := lexicalParent(c.Path)
	if !ok || isSpecial(c.Path) {
		return BadArguments
	}
	parent := m.node(parentPath)
	if parent == nil {
		return NoNode
	}
	if m.mayDo(parent.acl, command.PermDelete) != OK {
		return NoAuth
	}
	z := m.node(c.Path)
	switch {
	case z == nil:
		return NoNode
	case !versionFits(z.version, c.Version):
		return BadVersion
	case z.children > 0:
		return NotEmpty
	}
	m.removeZnode(c.Path)
	return OK
}

// setData replaces the data of a znode.
func (m *Machine) setData(c *command.SetData) (Code, any) {
	if validPath(c.Path) != "" {
		return BadArguments, nil
	}
	newest := treeOf(m).Get(c.Path)
	z := nodeOf(newest)
	switch {
	case z == nil:
		return NoNode, nil
	case m.mayDo(z.acl, command.PermWrite) != OK:
		return NoAuth, nil
	case m.mayGrow(c.Path, len(c.Data), z) != OK:
		return QuotaExceeded, nil
	case !versionFits(z.version, c.Version):
		return BadVersion, nil
	}
	m.setZnode(newest, c.Data)
	s := m.node(c.Path).stat() // A quota may have rewritten this znode: it can have the quota's statistics.
	return OK, &s
}

// setACL replaces the access list of a znode. Of the Stat, only aversion changes, and there is no event.
func (m *Machine) setACL(c *command.SetACL) (Code, any) {
	if validPath(c.Path) != "" {
		return BadArguments, nil
	}
	acl, ok := fixACL(m.level, m.cmd.caller, c.ACL)
	if !ok {
		return InvalidACL, nil
	}
	old := m.node(c.Path)
	switch {
	case old == nil:
		return NoNode, nil
	case m.mayDo(old.acl, command.PermAdmin) != OK:
		return NoAuth, nil
	case !versionFits(old.aversion, c.Version):
		return BadVersion, nil
	}
	z := *old
	z.acl = m.acls.intern(acl)
	if code := m.checkListQuota(z.acl, 0); code != OK {
		return code, nil
	}
	z.aversion = nextVersion(z.aversion)
	z.kind = explicitKind(z.kind)
	m.putNode(c.Path, z, false)
	s := z.stat()
	return OK, &s
}
