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

// submit takes commands of this member. Those without a connection never wait for a turn: okapi's own, and those that
// open sessions. The end of a session waits only behind the other commands of its connection.
func (m *Node) submit(commands []EncodedCommand) {
	for i := range commands {
		c := &commands[i]
		cost := int64(max(len(c.Encoded), commandBytesMin)) + c.Work
		switch {
		case c.flow.Connection == "", c.urgent && !m.turns.Has(c.flow):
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
		if c.Work > 0 { // One costly command must not slow down a thousand cheap ones behind it.
			cost += m.waiters.Work(c.flow.Connection) - c.Work
		}
		switch {
		case c.Call != nil && c.Call.Done():
			m.notDone([]uint64{m.turns.Pop().Number})
		case admit(c.Number, cost, m.now.MonotonicMS):
			m.enqueue([]EncodedCommand{m.turns.Pop()})
		default:
			return
		}
	}
}

// endTurns moves all waiting commands to the queue, which is about to refuse some or all.
func (m *Node) endTurns() { m.takeTurnsWhile(func(uint64, int64, int64) bool { return true }) }

// settleWindow frees the room of commands that have an outcome.
func (m *Node) settleWindow() {
	m.window.settle(m.waiters, len(m.changes.members.Members), m.now)
}
