package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// A user who has written a secret by mistake can remove it from the history (docs/adr/0026). A member finds the floor
// that is needed with PlanForget, and proposes a command.Forget.
//
// The floor must be above the change that has replaced the value, and not at it. A change at the floor keeps the
// version before it, for watches that ask for the previous value, and so do snapshots.

// ForgetPlan says what it takes to forget the earlier values of a Subtree.
type ForgetPlan struct {
	// Floor is for command.Forget. It is 0 if the history in memory has no earlier value.
	Floor int64
	// ChangedMS is when the last earlier value was replaced or removed, in milliseconds since the epoch; 0 if that is
	// not known.
	ChangedMS int64
	// Present says that there is a value now, which stays. An empty one does not count.
	Present bool
}

// PlanForget looks for the last change that has replaced or removed something in a Subtree. It checks no rights, and
// lets the machine run between steps. The code is TreeConflict for a key that belongs to the tree.
func (v View) PlanForget(t Subtree) (plan ForgetPlan, code Code) {
	if !t.Node && v.m.inTree(t.Name) {
		return plan, TreeConflict
	}
	w := &changeWalk{browseWalk: browseWalk{view: v, steps: v.stepper()}, query: ChangeQuery{Subtree: t}}
	if t.Node {
		plan = lastReplaced(w, treeOf(v.m), func(k, before *treeVersion) bool { return changeKindOf(k, before) != unchanged })
	} else {
		plan = lastReplaced(w, plainOf(v.m), func(_, _ *plainVersion) bool { return true })
	}
	b := Browse(v, &command.Caller{Protocol: command.Internal})
	it, _ := b.Item(t.Name, t.Node) // An item that does not exist has no data.
	if plan.Present = len(it.Data) > 0; t.Deep && !plan.Present {
		b.Items(Scope{Node: t.Node, Below: t.Name}, func(it *Item) bool {
			plan.Present = len(it.Data) > 0
			return !plan.Present
		})
	}
	return plan, OK
}

// lastReplaced returns the plan for the newest version that follows a live one, and that differs from it.
func lastReplaced[R any](w *changeWalk, sp *mvcc.Space[R], differs func(k, before *mvcc.Version[R]) bool) (plan ForgetPlan) {
	visit := func(k, before *mvcc.Version[R]) bool {
		if before.Live() != nil && differs(k, before) {
			plan = ForgetPlan{Floor: k.Rev + 1, ChangedMS: w.view.changedAt(k.Seq())}
		}
		return plan.Floor == 0
	}
	if w.query.Deep {
		walkLogBack(w, sp, func(*mvcc.Version[R]) bool { return true }, visit)
	} else {
		walkVersions(w, sp, visit)
	}
	return plan
}

// MayForget says whether the cluster can end its history now. It cannot while it exchanges changes with a ZooKeeper or
// an etcd: that server has the value too, and the exchange needs the history and the revisions as they are.
func (v View) MayForget() Code { return v.m.mayForget() }

func (m *Machine) mayForget() Code {
	switch {
	case m.level < command.LevelFollowing:
		return BadArguments
	case m.isCopy():
		return FollowsZooKeeper
	case m.followedEtcd.Phase != command.NotFollowing:
		return FollowsEtcd
	}
	return OK
}

// HistoryEnd returns the index of the last entry with a Forget; 0 if there was none. Files with older entries or states
// may have a forgotten value.
func (v View) HistoryEnd() uint64 { return v.m.historyEnd }

// endHistory applies a Forget.
func (m *Machine) endHistory(c *command.Forget) Code {
	if code := m.mayForget(); code != OK {
		return code
	}
	m.cmd.settled = true
	m.historyEnd = m.cmd.index
	if c.Node {
		m.forgetNodes(c.Floor)
	} else {
		m.forgetKeys(c.Floor)
	}
	return OK
}

// forgetKeys compacts the plain keys. The revision moves if the floor is above it.
func (m *Machine) forgetKeys(floor int64) {
	m.hashes = compactedHashes{} // They were computed from the value, and would help to guess it.
	if floor <= max(m.compacted, 0) {
		return
	}
	m.cmd.wroteKey = floor > m.revision
	m.compacted = min(floor, m.cmd.rev)
	plainOf(m).SetFloor(m.compacted)
}

// forgetNodes raises the floor of the tree. If the floor is above the present stamp, the stamp moves: the revision, or
// else the sequence number, by a version of the root that changes nothing.
func (m *Machine) forgetNodes(floor int64) {
	h := &m.treeHistory
	if floor <= max(h.floor, 0) {
		return
	}
	switch {
	case floor <= m.treeStamp():
	case m.mount.prefix != "":
		m.cmd.wroteKey = true
	default:
		m.putNode(rootPath, *m.node(rootPath), false)
	}
	if floor < m.treeStamp() {
		h.raiseFloor(floor)
	} else {
		h.forgetBefore(m.treeStamp())
	}
	treeOf(m).SetFloor(h.floor)
}

// raiseFloor moves the floor to a revision between two marks. What was replaced since the first of them still counts as
// history, until the floor reaches the second.
func (h *history) raiseFloor(rev int64) {
	n := slices.IndexFunc(h.marks, func(k floorMark) bool { return k.rev > rev })
	if n < 0 {
		n = len(h.marks)
	}
	if n > 0 {
		h.floorTotal = h.marks[n-1].total
	}
	h.floor, h.marks = rev, h.marks[n:]
	h.findLargest()
}
