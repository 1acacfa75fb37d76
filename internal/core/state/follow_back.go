package state

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// giveBack begins to give the tree to a ZooKeeper whose servers have followed this cluster. Nothing changes the tree
// until they have everything. Then it is a copy, with its present zxid, and the ZooKeeper assigns zxids and ends
// sessions.
func (m *Machine) giveBack(c *command.Follow) Code {
	now := &m.following
	switch {
	case m.level < command.LevelFollowing || len(c.Servers)+len(now.Servers) == 0:
		return BadArguments
	case c.Term != m.term || m.isCopy():
		return Stale
	}
	for _, l := range m.leases.sorted() {
		if l.kind == leaseSession {
			m.leaseChanged(l, true) // The countdown ends, and clients connect again.
		}
	}
	servers := now.Servers
	if len(c.Servers) > 0 {
		servers = nil
	}
	for _, server := range c.Servers {
		servers = append(servers, strings.Clone(server))
	}
	*now = Following{Phase: command.GivenBack, Servers: servers, checksum: m.checksumTree(), granted: now.granted}
	return OK
}

// endGiveBack ends what giveBack has begun. With the phase Following, the servers of the ZooKeeper have everything.
// With GivingBack, they may lack changes, and the tree belongs to this cluster again. Its clients have written nowhere
// else, so the numbers of their commands go on.
func (m *Machine) endGiveBack(c *command.Follow) Code {
	switch {
	case m.following.Phase != command.GivenBack:
		return Stale
	case c.Phase == command.Following:
		m.following.Phase = c.Phase
	case c.Phase == command.GivingBack:
		m.ownTree()
	default:
		return Stale
	}
	return OK
}

// forget forgets the ZooKeeper that the cluster has replaced.
func (m *Machine) forget(c *command.Follow) Code {
	switch {
	case m.level < command.LevelFollowing:
		return BadArguments
	case c.Term != m.term || m.isCopy():
		return Stale
	}
	m.following.Servers = nil
	return OK
}
