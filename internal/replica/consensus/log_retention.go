package consensus

import (
	"cmp"
	"maps"
	"slices"
)

// What is kept of the log for members that lag.
const (
	// keptEntries is how many entries below a snapshot stay readable.
	keptEntries = 5000
	// heldBytes is how much log may be appended while the log behind a snapshot is kept for the member that gets the
	// snapshot.
	heldBytes = 16 << 30
	// heldTimeouts is how many election timeouts that member may be silent. That must be longer than it takes to
	// restart and to install the snapshot.
	heldTimeouts = 600
)

// A member that gets a snapshot needs the log behind it next. Until the snapshot is sent and installed, the leader
// takes newer ones, and each of them lets older log go. Without the log behind its snapshot, the receiver would need
// another snapshot, and while clients write a lot, another one after that. So the leader keeps that log until the
// receiver has caught up.
//
// A receiver that has gone, or is too slow, must not fill the leader's disk. So the retention ends early in these
// cases:
//
//   - The leader's disk is low.
//   - Limits.HeldBytes were appended since it began.
//   - The receiver has been silent for Limits.HeldTimeouts.
//   - The snapshot could not be sent.
//   - The receiver has left the cluster.
//   - That log may have a forgotten value: see dropLog.
//
// A receiver that still needs that log gets the newest snapshot. A new leader does not know the retentions of the old
// one.
//
// The file of the snapshot needs no retention. It stays open while it is sent, and the next receiver gets the newest
// one.

// retention keeps the log behind a snapshot for one member.
type retention struct {
	index    uint64 // of the snapshot
	appended uint64 // storage.appended when the retention began
	since    int64  // MonotonicMS when it began
}

// hold keeps the log behind a snapshot for a member that gets the snapshot.
func (m *Node) hold(to, index uint64) {
	m.retentions[to] = retention{index: index, appended: m.store.appended, since: m.now.MonotonicMS}
}

// endHolds ends the retentions for which over returns true.
func (m *Node) endHolds(over func(to uint64, h retention) bool) {
	had := len(m.retentions)
	maps.DeleteFunc(m.retentions, over)
	if len(m.retentions) < had {
		m.trimLog()
	}
}

// trimLog lets the log drop at once what no member needs, and not only with the next snapshot, because it may be much.
// That includes what was before the snapshot at the last start, which the storage does not know.
func (m *Node) trimLog() {
	m.release()
	m.beginAppend(&Append{Release: m.store.first - 1, Sync: true})
}

// dropLog is trimLog for entries that must go, because they may have a forgotten value. A member that needs them gets
// the newest snapshot instead.
func (m *Node) dropLog(index uint64) {
	if !m.restores() {
		m.store.release(min(index, m.store.snap.Index, m.applied) + 1)
	}
	m.trimLog()
}

// isOver tells whether the receiver has caught up, or the retention has reached a limit.
func (m *Node) isOver(to uint64, h retention) bool {
	heard := max(h.since, m.lastFrames[to])
	silentMax := int64(m.opts.Limits.HeldTimeouts) * int64(m.opts.ElectionTicks) * m.opts.TickMS
	return !m.leads() || m.disks.low || !slices.Contains(m.changes.confMembers, to) ||
		m.behind(to) <= m.opts.Limits.CaughtUpEntries ||
		m.store.appended-h.appended > m.opts.Limits.HeldBytes || m.now.MonotonicMS-heard > silentMax
}

// snapshotTaken notes that a snapshot of this member's own state is durable. The log notes it too, and drops what it
// makes superfluous.
func (m *Node) snapshotTaken(in SnapshotTaken) {
	if !m.store.snapshotTaken(Position{in.Index, in.Term}, in.Conf) {
		return // a snapshot from another member is newer
	}
	m.disks.backupFrom = in.BackupFrom
	m.fx.TakeSnapshot = false // it was needed before this one was known
	m.beginAppend(&Append{Taken: &Position{Index: in.Index, Term: in.Term}, Release: m.release(), Sync: true})
}

// release forgets the entries that no member needs, and returns up to where the log may drop them; 0 if there are none.
// These entries are needed:
//
//   - those behind the newest snapshot
//   - Limits.KeptEntries before it and those that the backups lack, unless the disk is tight or has damaged some
//   - those that are kept for a member that gets a snapshot
//   - those that are not applied here, as far as raft knows
//
// While a received snapshot is being installed, there is nothing to drop. The log is empty already, and the storage
// hears of that at the end.
func (m *Node) release() uint64 {
	if m.restores() {
		return 0
	}
	first := m.store.snap.Index + 1
	if !m.disks.low && m.store.unread == 0 {
		kept := first - min(m.store.snap.Index, m.opts.Limits.KeptEntries)
		first = max(min(kept, cmp.Or(m.disks.backupFrom, kept)), min(first, m.disks.keepFrom))
	}
	first = min(first, m.applied+1)
	for _, h := range m.retentions { // in any order: it is a minimum
		first = min(first, h.index+1)
	}
	if !m.store.release(first) {
		return 0
	}
	return first - 1
}
