package model

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// followedEtcd says which etcd the plain keys follow.
type followedEtcd struct {
	phase command.FollowPhase
	// revision is that up to which the copy is complete, and last that of the newest copied version.
	revision, last int64
	// known tells whether the cluster knows where the etcd is.
	known bool
}

// followsEtcd reports whether the plain keys are a copy of those of an etcd that the cluster follows. Then only
// ReplayKeys changes them, and revisions are those of that etcd.
func (m *Model) followsEtcd() bool {
	return m.etcd.phase == command.Copying || m.etcd.phase == command.Following || m.etcd.phase == command.GivenBack
}

// isCountedDown reports whether this cluster ends sessions or leases when their time is up.
func (m *Model) isCountedDown(session bool) bool {
	return session && !m.follows() || !session && !m.followsEtcd()
}

// usesKeys reports whether a command uses plain keys or leases. The followed etcd does these for clients.
func (m *Model) usesKeys(c command.Command) bool {
	switch c := c.(type) {
	case *command.LeaseGrant, *command.LeaseRevoke, *command.Compact:
		return true
	case *command.Put:
		return !m.isTreeKey(c.Key)
	case *command.DeleteRange:
		return !m.isTreeRange(c.Key, c.End)
	case *command.Range:
		return !m.isTreeRange(c.Key, c.End)
	case *command.Txn:
		return slices.ContainsFunc(c.Compares, func(one command.Compare) bool { return !m.isTreeRange(one.Key, one.End) }) ||
			slices.ContainsFunc(slices.Concat(c.Success, c.Failure), m.usesKeys)
	case *command.Edit:
		return slices.ContainsFunc(c.Items, func(it command.EditItem) bool { return !it.Node })
	}
	return false
}

// copyKeys applies the commands of the member that follows an etcd.
func (m *Model) copyKeys(c command.Command) state.Code {
	if c, is := c.(*command.ReplayKeys); is {
		return m.replayKeys(c)
	}
	return m.followEtcd(c.(*command.FollowEtcd))
}

// followEtcd changes the phase.
func (m *Model) followEtcd(c *command.FollowEtcd) state.Code {
	hasKeys := len(m.keys.live)+len(m.keys.past) > 0 || m.compacted >= 0
	switch {
	case m.membership.level < command.LevelFollowing || c.Phase > command.GivingBack:
		return state.BadArguments
	case m.etcd.phase >= command.GivenBack || c.Phase >= command.GivenBack:
		return m.giveKeysBack(c)
	case c.Term != m.term:
		return state.Stale
	case c.Phase == command.Copying && !m.followsEtcd() && hasKeys:
		return state.NotEmpty
	case c.Phase == command.Following && m.etcd.phase != command.Copying:
		return state.Stale
	case c.Phase == command.Following && m.etcd.revision < m.revision:
		return state.FutureRevision
	}
	if c.Phase == command.NotFollowing && m.followsEtcd() {
		m.countLeases(true)
	}
	m.current.atEnd = append(m.current.atEnd, func() {
		m.etcd.phase, m.etcd.known = c.Phase, m.etcd.known || len(c.Servers) > 0
		if c.Phase == command.Following {
			m.treeFloor, m.floorMarks = m.revision, nil
			m.nodes.forget(m.revision)
		}
	})
	return state.OK
}

// giveKeysBack takes one step on the way back to the replaced etcd, or one step back from there.
func (m *Model) giveKeysBack(c *command.FollowEtcd) state.Code {
	step := [2]command.FollowPhase{m.etcd.phase, c.Phase}
	revision := m.etcd.revision
	switch {
	case c.Term != m.term:
		return state.Stale
	case step == [2]command.FollowPhase{command.NotFollowing, command.GivingBack}:
		if !m.etcd.known {
			return state.BadArguments
		}
	case step == [2]command.FollowPhase{command.GivingBack, command.GivenBack}:
		m.countLeases(false)
	case step == [2]command.FollowPhase{command.GivenBack, command.GivingBack}:
		m.countLeases(true)
	case step == [2]command.FollowPhase{command.GivenBack, command.Following}:
		revision = m.revision
	case step == [2]command.FollowPhase{command.GivingBack, command.NotFollowing}:
		if revision = c.Revision; revision < m.etcd.revision || revision > m.revision {
			return state.FutureRevision
		}
	default:
		return state.Stale
	}
	m.current.atEnd = append(m.current.atEnd, func() {
		m.etcd.phase, m.etcd.revision = c.Phase, revision
		if c.Phase == command.Following {
			m.etcd.last = revision
		}
	})
	return state.OK
}

// countLeases begins or ends the countdown of all leases.
func (m *Model) countLeases(begin bool) {
	for _, id := range slices.Sorted(maps.Keys(m.leases)) {
		l := m.leases[id]
		switch {
		case l.session:
		case begin:
			m.current.changes = append(m.current.changes, state.LeaseChange{ID: id, TTLMS: l.ttlMS, Generation: l.generation})
		default:
			m.current.changes = append(m.current.changes, state.LeaseChange{ID: id, Gone: true})
		}
	}
}

// replayKeys writes versions of keys with their own revisions.
func (m *Model) replayKeys(c *command.ReplayKeys) state.Code {
	if !m.followsEtcd() || m.etcd.phase == command.GivenBack || c.Term != m.term || c.After != m.etcd.revision {
		return state.Stale
	}
	last := m.etcd.last
	for _, v := range c.Versions {
		switch {
		case v.Revision < max(last, 1), m.etcd.phase == command.Following && (v.Revision <= c.After || v.Revision > c.Revision), v.Key == "":
			return state.BadArguments
		case m.isTreeKey(v.Key):
			return state.TreeConflict
		case !v.Deleted && v.Lease != 0 && m.lease(v.Lease) == nil:
			return state.LeaseNotFound
		}
		last = v.Revision
	}
	m.current.wroteKey, m.current.rev = true, max(m.revision, c.Revision)
	if m.etcd.phase == command.Copying {
		m.current.rev = max(m.current.rev, last)
	}
	m.current.atEnd = append(m.current.atEnd, func() {
		m.etcd.revision, m.etcd.last = c.Revision, max(last, c.Revision)
		for _, v := range c.Versions {
			var now *key
			if !v.Deleted {
				now = &key{value: v.Value, createRevision: v.Created, modRevision: v.Revision, version: v.Version, lease: v.Lease}
			}
			m.keys.put(v.Key, now)
			m.keys.past[v.Key] = append(m.keys.past[v.Key], version[key]{v.Revision, now})
		}
	})
	return state.OK
}

func (m *Model) noteSource(c *command.NoteSource) state.Code {
	switch {
	case m.membership.level < command.LevelSourceNotes || int(c.Source) >= len(m.notes):
		return state.BadArguments
	case c.Term != m.term || c.Version != m.notes[c.Source].Version:
		return state.Stale
	}
	m.notes[c.Source] = *c
	m.notes[c.Source].Version++
	return state.OK
}

func (m *Model) changesCopiedUsers(c command.Command) bool {
	switch c.(type) {
	case *command.SetAuth, *command.ChangeUser, *command.ChangeRole:
		return m.notes[command.SourceEtcd].HasUsers
	}
	return false
}
