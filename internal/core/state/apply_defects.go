package state

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// A command that breaks a rule of this program would end every member, and again at each start, because it is in the
// log. So it is undone and refused. All members do the same, because the same entry breaks the rule after the same
// state. If a single member breaks a rule, for example because its memory is damaged, its state then differs from the
// others, and they find out (docs/adr/0010).
//
// This works until a command changes something that rollback cannot undo, which it does at its very end, and while no
// data structure is half changed. Any other panic ends the member. So does a panic in a change of members, because raft
// makes the same change, and one in the first settings, because there is no cluster without them.

// Defect is a command that broke a rule of this program.
type Defect struct {
	Index uint64 // of its entry
	Kind  command.Kind
	Rule  string // what was broken
}

// UndoDefects makes a machine undo commands that break a rule. It reports each to onDefect while the stack still shows
// the place. Without it such a command ends the process, as tests want it.
func (m *Machine) UndoDefects(onDefect func(Defect)) { m.onDefect = onDefect }

// InheritOptions gives a machine the bounds and the defect handler of the one that it replaces.
func (m *Machine) InheritOptions(old View) { m.bounds, m.onDefect = old.m.bounds, old.m.onDefect }

// attempt runs a command. One that breaks a rule is refused as Defective.
func (m *Machine) attempt(c command.Command) (code Code, body any) {
	ended := false
	defer func() {
		if ended || m.onDefect == nil || !m.canRollBack() {
			return
		}
		if broken := recover(); broken != nil {
			m.cmd.detail = fmt.Sprint(broken)
			m.onDefect(Defect{Index: m.cmd.index, Kind: c.Kind(), Rule: m.cmd.detail})
			code, body = Defective, nil
		}
	}()
	code, body = m.runCommand(c)
	if code == OK {
		code = m.settle()
	}
	ended = true
	return code, body
}

// canRollBack says whether rollback can undo everything that the present command has done so far.
func (m *Machine) canRollBack() bool {
	return !m.cmd.settled && !mvcc.IsBroken(plainOf(m)) && !mvcc.IsBroken(treeOf(m))
}
