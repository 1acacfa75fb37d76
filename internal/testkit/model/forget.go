package model

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// endHistory raises the floor of the keys or of the tree. For a floor in the future, the revision moves by one and
// becomes the floor. A tree without keys has no revisions, so clients notice nothing there.
func (m *Model) endHistory(c *command.Forget) state.Code {
	switch {
	case m.membership.level < command.LevelFollowing:
		return state.BadArguments
	case m.follows():
		return state.FollowsZooKeeper
	case m.etcd.phase != command.NotFollowing:
		return state.FollowsEtcd
	}
	floor, old := min(c.Floor, m.revision+1), m.compacted
	if c.Node {
		old = m.treeFloor
	}
	if floor <= max(old, 0) || c.Node && m.settings.TreePrefix == "" {
		return state.OK
	}
	m.current.wroteKey = floor > m.revision
	m.current.atEnd = append(m.current.atEnd, func() {
		if !c.Node {
			m.compacted = floor
			m.keys.forget(floor)
			return
		}
		m.treeFloor = floor
		m.floorMarks = slices.DeleteFunc(m.floorMarks, func(k floorMark) bool { return k.revision <= floor })
		m.nodes.forget(floor)
	})
	return state.OK
}
