package state

import "github.com/okapi-kv/okapi/internal/core/command"

// replay applies a transaction of the followed ZooKeeper, or a part of its snapshot. It refuses a transaction that is
// not the next one. It also refuses changes that do not fit the tree: a part of the tree is then missing or wrong, and
// has to be copied again.
func (m *Machine) replay(c *command.Replay) (Code, any) {
	fromSnapshot := c.Zxid == 0
	if !m.isCopy() || c.Term != m.term || fromSnapshot != (m.following.Phase == command.Copying) {
		return Stale, nil
	}
	if m.following.Phase == command.GivenBack {
		return Stale, nil
	}
	if !fromSnapshot && !FollowsZxid(m.zxid, c.Zxid) {
		return Stale, nil
	}
	if !fromSnapshot {
		m.cmd.zxid = c.Zxid
		m.cmd.clock = clock{now: c.Time, lead: max(0, m.clock.steady()-c.Time)}
	}
	for i := range c.Changes {
		if code := m.replayChange(c, &c.Changes[i]); code != OK {
			return code, nil
		}
		m.steps.yieldIfDue()
	}
	if c.HasDigest {
		m.compareChecksums(c)
	}
	return OK, nil
}

// FollowsZxid reports whether next can come directly after a zxid of a ZooKeeper. Each request that may write gets the
// next zxid, even if it is refused, and each leader begins a new epoch.
func FollowsZxid(zxid, next int64) bool {
	return next == zxid+1 || next>>32 > zxid>>32 && uint32(next) == 1
}

// compareChecksums records whether the tree is equal to that of the ZooKeeper.
func (m *Machine) compareChecksums(c *command.Replay) {
	f := &m.following
	switch {
	case f.checksum == c.Digest:
		f.DiffersSince = 0
	case f.DiffersSince == 0:
		f.DiffersSince = c.Zxid
	}
}

// replayChange makes one change. It makes no checks that depend on the client, such as those of rights and versions:
// the ZooKeeper has made them.
func (m *Machine) replayChange(c *command.Replay, one *command.Change) Code {
	switch one.Kind {
	case command.ChangeOpen:
		return m.replayOpen(one)
	case command.ChangeClose:
		if l := m.leases.session(one.Owner); l != nil {
			m.endLease(l)
		}
		return OK
	}
	if one.Path == configPath {
		return OK // This znode has the members of this cluster, and not those of the ZooKeeper.
	}
	if validPath(one.Path) != "" {
		return BadArguments
	}
	if code := m.checkOwner(one); code != OK {
		return code
	}
	switch one.Kind {
	case command.ChangeCreate:
		return m.replayCreate(one)
	case command.ChangeCopy:
		return m.copyZnode(one)
	case command.ChangeDelete:
		return m.replayDelete(one.Path, c.Zxid == 0)
	case command.ChangeData, command.ChangeACL:
		old := m.node(one.Path)
		if old == nil {
			return NoNode
		}
		if one.Kind == command.ChangeData {
			m.setZnode(treeOf(m).Get(one.Path), one.Data)
			return OK
		}
		z := *old
		z.acl, z.aversion = m.acls.intern(one.ACL), nextVersion(z.aversion)
		if m.level >= command.LevelCounters {
			z.kind = explicitKind(z.kind)
		}
		m.putNode(one.Path, z, false)
		return OK
	}
	return BadArguments
}

// checkOwner checks that a znode may have this owner. An ephemeral znode needs an open session, and has no children.
func (m *Machine) checkOwner(c *command.Change) Code {
	z := Znode{}
	z.SetOwnerMark(c.Owner)
	old, parent := m.node(c.Path), m.node(ParentOf(c.Path))
	switch {
	case c.Kind != command.ChangeCreate && c.Kind != command.ChangeCopy:
		return OK
	case c.Owner != 0 && isSpecial(c.Path):
		return BadArguments
	case z.Owner != 0 && m.leases.session(z.Owner) == nil:
		return SessionExpired
	case parent != nil && parent.kind == ephemeral, z.Owner != 0 && old != nil && old.children > 0:
		return NoChildrenForEphemerals
	}
	return OK
}

// replayOpen opens a session. The session may be open already, because a snapshot and the transactions after it can
// both have it.
func (m *Machine) replayOpen(c *command.Change) Code {
	l := lease{id: c.Owner, kind: leaseSession, generation: 1}
	if old := m.leases.get(c.Owner); old != nil {
		if old.kind != leaseSession {
			return LeaseExists
		}
		m.cmd.endedLease, l = old, *old
	}
	l.timeoutMS, l.password = c.Timeout, [command.PasswordSize]byte{}
	copy(l.password[:], c.Data)
	m.addLease(&l)
	return OK
}

// replayCreate creates a znode.
func (m *Machine) replayCreate(c *command.Change) Code {
	parent, newest := treeOf(m).Get(ParentOf(c.Path)), treeOf(m).Get(c.Path)
	switch {
	case parent.Live() == nil:
		return NoNode
	case newest.Live() != nil:
		return NodeExists
	}
	z := Znode{ACL: c.ACL}
	z.SetOwnerMark(c.Owner)
	m.createBelow(parent, c.Path, newest, znode{data: c.Data, acl: m.acls.intern(c.ACL), kind: z.kind(), owner: z.Owner, ttl: z.TTL})
	return OK
}

// replayDelete deletes a znode. fromSnapshot says that the snapshot does not have it. Then the parent keeps its pzxid,
// because the snapshot has that too.
func (m *Machine) replayDelete(path string, fromSnapshot bool) Code {
	z := m.node(path)
	switch {
	case z == nil:
		return NoNode
	case z.children > 0 || isSpecial(path):
		return NotEmpty
	}
	parentPath := ParentOf(path)
	before := m.node(parentPath).pzxid
	m.removeZnode(path)
	if fromSnapshot {
		parent := *m.node(parentPath)
		parent.pzxid = before
		m.putNode(parentPath, parent, false)
	}
	return OK
}

// copyZnode gives a znode the values that it has in a snapshot.
func (m *Machine) copyZnode(c *command.Change) Code {
	from := Znode{}
	from.SetOwnerMark(c.Owner)
	n := c.Copied
	next := znode{
		data: c.Data, acl: m.acls.intern(c.ACL), kind: from.kind(), owner: from.Owner, ttl: from.TTL,
		czxid: n.Czxid, mzxid: n.Mzxid, pzxid: n.Pzxid, ctime: n.Ctime, mtime: n.Mtime,
		version: n.Version, aversion: n.Aversion, creates: n.Creates,
	}
	next.stampTTL(clock{now: n.Mtime, lead: max(0, m.clock.steady()-n.Mtime)})
	newest := treeOf(m).Get(c.Path)
	old := nodeOf(newest)
	if old == nil {
		parent := treeOf(m).Get(ParentOf(c.Path))
		if parent.Live() == nil {
			return NoNode
		}
		p := parent.Record
		p.children++
		m.putVersion(parent.Key(), parent, p, false)
	} else {
		next.children, next.create = old.children, old.create
		if old.kind == ephemeral {
			m.detachNode(old.owner, newest.Key())
		}
	}
	made := m.putVersion(c.Path, newest, next, true)
	if next.kind == ephemeral {
		m.attachNode(next.owner, made.Key())
	}
	if isReapable(next.kind) || old != nil && isReapable(old.kind) {
		m.cmd.reapable = append(m.cmd.reapable, made.Key())
	}
	what := NodeDataChanged
	if old == nil {
		what = NodeCreated
	}
	m.emit(what, made.Key(), next.acl, nil)
	return OK
}
