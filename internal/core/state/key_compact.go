package state

import "github.com/okapi-kv/okapi/internal/core/command"

// compact makes the history of plain keys below a revision unreadable. Reads and watches at the revision itself go on.
// Reclaim frees the memory later.
func (m *Machine) compact(c *command.Compact) (Code, any) {
	if c.Revision <= m.compacted {
		return Compacted, nil
	}
	if c.Revision > m.revision {
		return FutureRevision, nil
	}
	m.cmd.settled = true
	m.hashes.addDue(revisionSpan{floor: m.compacted, revision: c.Revision, from: plainOf(m).SeqAt(plainOf(m).Floor()), to: plainOf(m).SeqAt(c.Revision)})
	m.compacted = c.Revision
	plainOf(m).SetFloor(c.Revision)
	return OK, nil
}

// freesFloor reports whether the changes of plain keys at the compacted revision have no predecessors.
func (m *Machine) freesFloor() bool { return m.level >= command.LevelFreedFloor }

// Reclaim frees up to steps versions in each space that nobody can read any more, and packs superseded ones. It says
// whether there is more to do.
//
// oldestPinned is the lowest sequence number of a View in use, or that of the present View if there is none. It is 0
// while a snapshot is written: the snapshot needs the history above the floors of its own view. No command or reader
// can notice what Reclaim does, so each member calls it when it likes.
func (m *Machine) Reclaim(steps int, oldestPinned uint64) (more bool) {
	oldestPlain := oldestPinned
	if due := m.hashes.due; len(due) > 0 {
		oldestPlain = min(oldestPlain, due[0].from)
	}
	plain := plainOf(m).Reclaim(steps, oldestPlain)
	if !plain && m.freesFloor() {
		plain = plainOf(m).ReclaimAtFloor(steps, oldestPlain)
	}
	tree := treeOf(m).Reclaim(steps, oldestPinned)
	unpacked := plainOf(m).Pack(steps, oldestPinned)
	return m.SettleDeleted(steps) || plain || tree || unpacked
}
