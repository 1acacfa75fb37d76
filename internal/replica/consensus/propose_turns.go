package consensus

import (
	"github.com/okapi-kv/okapi/internal/core/command"
)

// The log is first come, first served. So a member lets only a window of its clients' commands be under way. The others
// wait in Node.turns, where their order can still be chosen. See docs/adr/0043.

// commandBytesMin is the least that a command counts, because small ones take time too.
const commandBytesMin = 256

// Encode prepares a proposal of this member for Propose. size is its command.Size.
func Encode(p *command.Proposal, size int) EncodedCommand {
	kind := p.Command.Kind()
	return EncodedCommand{
		Number: p.ID.Number, Encoded: command.AppendProposal(make([]byte, 0, size), p),
		Grows: command.Grows(p.Command), Change: kind == command.KindChangeMembers, flow: p.Caller.Flow(),
		urgent: kind == command.KindCloseSession || p.Caller.Opening != nil, // An attach must not overtake the opening.
	}
}

func (c *EncodedCommand) cost(expectedWork int64) int64 {
	return int64(max(len(c.Encoded), commandBytesMin)) + expectedWork
}

func (c *EncodedCommand) isAbandoned() bool { return c.Call != nil && c.Call.Done() }

// currentCost is for a waiting command. A costly or abandoned one must not slow a thousand cheap ones behind it.
func (m *Node) currentCost(c *EncodedCommand) int64 {
	switch {
	case c.isAbandoned():
		return 1
	case c.Work > 0 || c.ScanWork > 0:
		return c.cost(m.waiters.Work(c.flow.Connection, c.ScanWork))
	}
	return c.cost(0)
}

// submit takes commands of this member. Those without a connection never wait for a turn: okapi's own, and those that
// open sessions. The end of a session and a change of members wait only behind the other commands of their connection.
func (m *Node) submit(commands []EncodedCommand) {
	for i := range commands {
		c := &commands[i]
		cost := c.cost(c.Work)
		switch {
		case c.flow.Connection == "", (c.urgent || c.Change) && !m.turns.Has(c.flow):
			m.enqueue(commands[i : i+1])
		case m.turns.Len() == 0 && m.window.admit(c.Number, cost, m.now.MonotonicMS):
			m.enqueue(commands[i : i+1])
		default:
			m.turns.Push(c.flow, cost, *c)
		}
	}
}

// takeTurns moves waiting commands to the queue while the window has room.
func (m *Node) takeTurns() { m.takeTurnsWhile(m.window.admit) }

// takeTurnsWhile drops the commands whose clients have given up: they could overwrite what the client has written
// since, over another connection.
func (m *Node) takeTurnsWhile(admit func(number uint64, cost, nowMS int64) bool) {
	for m.turns.Len() > 0 {
		c, cost := m.turns.Peek()
		switch {
		case c.isAbandoned():
			m.notDone([]uint64{m.turns.Pop().Number})
		case c.Change, admit(c.Number, cost, m.now.MonotonicMS): // The late outcome of a change would block the window.
			m.enqueue([]EncodedCommand{m.turns.Pop()})
		default:
			return
		}
		m.turns.Reprice(c.flow, m.currentCost)
	}
}

// endTurns moves all waiting commands to the queue, which is about to refuse some or all.
func (m *Node) endTurns() { m.takeTurnsWhile(func(uint64, int64, int64) bool { return true }) }

// settleWindow frees the room of commands that have an outcome.
func (m *Node) settleWindow() {
	m.window.settle(m.waiters, len(m.changes.members.Members), m.now)
}
