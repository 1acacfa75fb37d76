package model

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// follows reports whether the tree is a copy of that of a ZooKeeper that the cluster follows. Then only a replay
// changes it, and zxids are those of that ZooKeeper.
func (m *Model) follows() bool { return m.phase != command.NotFollowing }

// follow changes the phase.
func (m *Model) follow(c *command.Follow) state.Code {
	switch c.Phase {
	case command.GivenBack:
		return m.giveBack(c)
	case command.Forgotten:
		return m.forget(c)
	case command.TakingOver:
		return m.announceTakeover(c)
	}
	switch {
	case m.membership.level < command.LevelFollowing || c.Phase > command.GivingBack:
		return state.BadArguments
	case c.Term != m.term:
		return state.Stale
	case m.phase == command.GivenBack && c.Phase == command.Following:
		m.current.atEnd = append(m.current.atEnd, func() { m.phase = command.Following })
		return state.OK
	case m.phase == command.GivenBack && c.Phase == command.GivingBack:
		m.ownTree()
		return state.OK
	case m.phase == command.GivenBack || c.Phase == command.GivingBack:
		return state.Stale
	case c.Phase == command.Copying && !m.follows() && !m.treeIsUnused():
		return state.NotEmpty
	case c.Phase == command.Following && m.takesOver:
		m.current.atEnd = append(m.current.atEnd, func() { m.takesOver = false })
		return state.OK
	case c.Phase == command.Following && m.phase != command.Copying:
		return state.Stale
	}
	if c.Phase == command.NotFollowing {
		if m.follows() {
			for _, l := range m.leases {
				m.current.atEnd = append(m.current.atEnd, func() { l.sequence = 0 }) // for sessions
			}
			m.ownTree()
		}
		return state.OK
	}
	m.current.atEnd = append(m.current.atEnd, func() {
		m.firstCopy = c.Phase == command.Copying && (m.firstCopy || !m.follows()) || c.Phase == command.Following && m.firstCopy
		m.phase, m.takesOver, m.servers = c.Phase, false, len(c.Servers)
		if c.Phase == command.Following {
			m.zxid = c.Zxid
		}
		if c.Phase == command.Following && m.firstCopy {
			m.firstCopy = false
			m.treeFloor, m.floorMarks = m.revision, nil // A moment before the copy would show an empty tree.
		}
	})
	return state.OK
}

// announceTakeover says that the cluster is about to replace the ZooKeeper.
func (m *Model) announceTakeover(c *command.Follow) state.Code {
	switch {
	case m.membership.level < command.LevelFollowing:
		return state.BadArguments
	case c.Term != m.term || m.phase != command.Following:
		return state.Stale
	}
	m.current.atEnd = append(m.current.atEnd, func() { m.takesOver = true })
	return state.OK
}

// ownTree makes the tree that of the cluster. The time of each session begins again.
func (m *Model) ownTree() {
	m.current.atEnd = append(m.current.atEnd, func() {
		m.phase, m.takesOver, m.firstCopy, m.zxid = command.NotFollowing, false, false, (m.zxid>>32+epochsAhead)<<32
	})
	for _, id := range slices.Sorted(maps.Keys(m.leases)) {
		if l := m.leases[id]; l.session {
			m.current.changes = append(m.current.changes, state.LeaseChange{ID: id, TTLMS: l.ttlMS, Generation: l.generation})
		}
	}
}

// giveBack lets nothing change the tree until the ZooKeeper has everything, which ends the sessions from now on.
func (m *Model) giveBack(c *command.Follow) state.Code {
	switch {
	case m.membership.level < command.LevelFollowing || len(c.Servers) == 0 && m.servers == 0:
		return state.BadArguments
	case c.Term != m.term || m.follows():
		return state.Stale
	}
	for _, id := range slices.Sorted(maps.Keys(m.leases)) {
		if l := m.leases[id]; l.session {
			m.current.changes = append(m.current.changes, state.LeaseChange{ID: id, Gone: true})
		}
	}
	m.current.atEnd = append(m.current.atEnd, func() {
		if m.phase = command.GivenBack; len(c.Servers) > 0 {
			m.servers = len(c.Servers)
		}
	})
	return state.OK
}

// forget forgets the ZooKeeper that the cluster has replaced.
func (m *Model) forget(c *command.Follow) state.Code {
	switch {
	case m.membership.level < command.LevelFollowing:
		return state.BadArguments
	case c.Term != m.term || m.follows():
		return state.Stale
	}
	m.current.atEnd = append(m.current.atEnd, func() { m.servers = 0 })
	return state.OK
}

// treeIsUnused reports whether no client has ever written a node.
func (m *Model) treeIsUnused() bool {
	for path, first := range firstNodes() {
		now := m.nodes.live[path]
		if path != configPath && (now.version != first.version || now.aversion != first.aversion || now.creates != first.creates) {
			return false
		}
	}
	return len(m.nodes.live) == len(firstNodes())
}

// replay makes the changes of a transaction, or of a part of a snapshot.
func (m *Model) replay(c *command.Replay) state.Code {
	copies := c.Zxid == 0
	follows := c.Zxid == m.zxid+1 || c.Zxid>>32 > m.zxid>>32 && uint32(c.Zxid) == 1
	if !m.follows() || m.phase == command.GivenBack || c.Term != m.term || copies != (m.phase == command.Copying) || !copies && !follows {
		return state.Stale
	}
	if !copies {
		now, steady := m.timeMS, m.steadyMS
		defer func() { m.timeMS, m.steadyMS = now, steady }()
		m.current.zxid, m.timeMS, m.steadyMS = c.Zxid, c.Time, max(c.Time, m.steadyMS)
	}
	for i := range c.Changes {
		if code := m.replayChange(&c.Changes[i], copies); code != state.OK {
			return code
		}
	}
	return state.OK
}

func (m *Model) replayChange(c *command.Change, copies bool) state.Code {
	old, isNew := m.nodes.live[c.Path], c.Kind == command.ChangeCreate || c.Kind == command.ChangeCopy
	switch {
	case c.Kind == command.ChangeOpen:
		return m.replayOpen(c)
	case c.Kind == command.ChangeClose:
		if m.session(c.Owner) != nil {
			m.end(c.Owner)
		}
		return state.OK
	case c.Path == configPath:
		return state.OK
	case !validPath(c.Path) || c.Kind < command.ChangeCreate || c.Kind > command.ChangeCopy:
		return state.BadArguments
	case isNew && c.Owner != 0 && special(c.Path):
		return state.BadArguments
	case isNew && nodeOf(c).owner != 0 && m.session(c.Owner) == nil:
		return state.SessionExpired
	case isNew && m.nodes.live[parentOf(c.Path)] != nil && m.nodes.live[parentOf(c.Path)].kind == ephemeral,
		isNew && nodeOf(c).owner != 0 && len(m.children(c.Path)) > 0:
		return state.NoChildrenForEphemerals
	case (c.Kind == command.ChangeCreate || c.Kind == command.ChangeCopy && old == nil) && m.nodes.live[parentOf(c.Path)] == nil:
		return state.NoNode
	case c.Kind == command.ChangeCreate && old != nil:
		return state.NodeExists
	case c.Kind != command.ChangeCreate && c.Kind != command.ChangeCopy && old == nil:
		return state.NoNode
	case c.Kind == command.ChangeDelete && (special(c.Path) || len(m.children(c.Path)) > 0):
		return state.NotEmpty
	}
	switch c.Kind {
	case command.ChangeCreate:
		m.addNode(c.Path, nodeOf(c))
	case command.ChangeData:
		m.changeData(c.Path, c.Data)
	case command.ChangeACL:
		n := *old
		n.acl, n.aversion = c.ACL, nextVersion(n.aversion)
		if n.kind == implicit && m.membership.level >= command.LevelCounters {
			n.kind = persistent
		}
		m.setNode(c.Path, &n, false)
	case command.ChangeDelete:
		parent := *m.nodes.live[parentOf(c.Path)]
		m.dropNode(c.Path)
		if copies { // The parent comes with its own values.
			m.setNode(parentOf(c.Path), &parent, false)
		}
	case command.ChangeCopy:
		m.copyNode(c, old)
	}
	return state.OK
}

func (m *Model) replayOpen(c *command.Change) state.Code {
	if m.lease(c.Owner) != nil {
		return state.LeaseExists
	}
	l := &lease{session: true, generation: 1}
	if old := m.session(c.Owner); old != nil {
		*l = *old
	}
	l.ttlMS, l.password = int64(c.Timeout), [command.PasswordSize]byte{}
	copy(l.password[:], c.Data)
	m.change(c.Owner, l, func() { m.leases[c.Owner] = l })
	return state.OK
}

// nodeOf returns a node with the values of a change.
func nodeOf(c *command.Change) node {
	n := node{data: c.Data, acl: c.ACL}
	z := state.Znode{}
	z.SetOwnerMark(c.Owner)
	switch {
	case z.Container:
		n.kind = container
	case z.TTL != 0:
		n.kind, n.ttlMS = ttl, z.TTL
	case z.Owner != 0:
		n.kind, n.owner = ephemeral, z.Owner
	}
	return n
}

// copyNode gives a node all values that it has in a snapshot.
func (m *Model) copyNode(c *command.Change, old *node) {
	n, from, event := nodeOf(c), c.Copied, state.NodeCreated
	n.czxid, n.mzxid, n.pzxid, n.ctime, n.mtime = from.Czxid, from.Mzxid, from.Pzxid, from.Ctime, from.Mtime
	n.version, n.aversion, n.creates, n.set = from.Version, from.Aversion, from.Creates, max(from.Mtime, m.steadyMS)
	if m.hasKey(c.Path) {
		n.createRevision, n.modRevision = m.current.rev, m.current.rev
	}
	if old != nil {
		event = state.NodeDataChanged
		if m.hasKey(c.Path) {
			n.createRevision = old.createRevision
		}
	}
	m.setNode(c.Path, &n, true)
	m.event(event, c.Path, n.acl, nil)
}
