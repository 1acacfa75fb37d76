package sim

import "github.com/okapi-kv/okapi/internal/core/command"

// levels proves that the feature level of the cluster rises when all members understand a higher one, and not before.
// It also proves that no program continues in a cluster whose level it does not understand.
type levels struct{ world *World }

// rises checks that every member has run a program that understands the level that a leader proposes.
func (l *levels) rises(leader *node, level uint64) {
	for _, m := range leader.member.Status().Members.Members {
		if has := l.world.node(m.ID).program.newest; has < level {
			l.world.fail("member %d raises the feature level to %d, but member %d has never understood more than %d", leader.id, level, m.ID, has)
		}
	}
}

// applied checks that a member understands the state that it has reached.
func (l *levels) applied(n *node) {
	if level := n.levelAt(); level > n.program.understands {
		l.world.fail("member %d has a program of feature level %d, and goes on with a state of level %d", n.id, n.program.understands, level)
	}
}

// end checks that the level has risen as far as it can.
func (l *levels) end() {
	members, common := l.world.current(), command.LevelNewest
	for _, n := range members {
		common = min(common, n.program.understands)
	}
	if level := members[0].levelAt(); level != common {
		l.world.fail("the feature level is %d after the faults have ended, and all members understand %d", level, common)
	}
}
