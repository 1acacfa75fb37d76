package consensus

import "github.com/okapi-kv/okapi/internal/core/command"

// A batch is full when it reaches batchBytes or batchCommands. A command that is larger is an entry of its own.
const (
	batchBytes    = 256 << 10
	batchCommands = 1024
)

// spareMax is how many items an empty queue keeps memory for. A burst must not hold memory for ever.
const spareMax = 4096

// commandQueue has the commands that were not yet sent to a leader or proposed, in order. It reuses its memory, because
// it is filled and emptied a hundred thousand times a second.
type commandQueue struct {
	sizes *Limits
	all   []EncodedCommand
	gone  int // how many of all have left, at the front
	bytes int // of the waiting commands

	list [][]byte // see encoded
	last []byte   // see entry
}

func (b *commandQueue) waiting() []EncodedCommand { return b.all[b.gone:] }

// add appends a command. It moves the others to the front only when more than half of the memory is of commands that
// have left.
func (b *commandQueue) add(p EncodedCommand) {
	if len(b.all) == cap(b.all) && b.gone > len(b.all)/2 {
		n := copy(b.all, b.all[b.gone:])
		clear(b.all[n:])
		b.all, b.gone = b.all[:n], 0
	}
	b.all = append(b.all, p)
	b.bytes += len(p.Encoded)
}

// full tells whether there is enough for a whole batch. Waiting longer would gain nothing.
func (b *commandQueue) full() bool {
	return b.bytes >= b.sizes.BatchBytes || len(b.waiting()) >= b.sizes.BatchCommands
}

// batch returns the commands of the next batch, which stay in the queue. The slice is valid until the queue changes.
func (b *commandQueue) batch() []EncodedCommand {
	all := b.waiting()
	n, size := 0, 0
	for n < len(all) && n < b.sizes.BatchCommands {
		size += len(all[n].Encoded)
		if n > 0 && size > b.sizes.BatchBytes {
			break
		}
		n++
	}
	return all[:n:n]
}

// encoded returns the bytes of each command of a batch. The next call reuses the list.
func (b *commandQueue) encoded(batch []EncodedCommand) [][]byte {
	b.list = b.list[:0]
	for _, p := range batch {
		b.list = append(b.list, p.Encoded)
	}
	return b.list
}

// entry encodes a batch as an entry, stamped with the leader's clock. The next call reuses the memory; raft copies what
// is proposed.
func (b *commandQueue) entry(batch []EncodedCommand, now Time) []byte {
	b.last = command.JoinBatch(b.last[:0], now.WallMS, b.encoded(batch))
	return b.last
}

// drop removes the first n commands. The memory for encoding them is kept, unless it is unusually large.
func (b *commandQueue) drop(n int) {
	clear(b.list)
	if cap(b.last) > 2*b.sizes.BatchBytes {
		b.last = nil
	}
	for _, p := range b.waiting()[:n] {
		b.bytes -= len(p.Encoded)
	}
	clear(b.waiting()[:n])
	b.gone += n
	if b.gone < len(b.all) {
		return
	}
	b.all, b.gone = b.all[:0], 0
	if cap(b.all) > spareMax {
		b.all = nil
	}
}

// keep removes the commands for which fn returns false.
func (b *commandQueue) keep(fn func(EncodedCommand) bool) {
	kept := b.all[:0]
	b.bytes = 0
	for _, p := range b.waiting() {
		if fn(p) {
			kept = append(kept, p)
			b.bytes += len(p.Encoded)
		}
	}
	clear(b.all[len(kept):])
	b.all, b.gone = kept, 0
}

// tickQueue lets one tick pass for the queue.
func (m *Node) tickQueue() {
	m.settleWindow()
	if !m.leads() {
		m.expireQueue()
	}
	if !m.followsLeader() {
		return
	}
	m.sender.address(m.term())
	if f := m.sender.tick(); f != nil {
		m.sendBulk(m.soft.Lead, f.encode())
	}
}

// queueTimeoutElections is how many election timeouts commands wait for a leader to which any of them can be sent. That
// is longer than etcd's clients wait.
const queueTimeoutElections = 10

// expireQueue gives up the waiting commands if none was sent to a leader for long. A client that was disconnected does
// not cancel its commands, and sends new ones. So without a leader, or with one that does not answer, they would fill
// the memory.
func (m *Node) expireQueue() {
	if len(m.queue.waiting()) > 0 && m.now.MonotonicMS-m.stillSinceMS > queueTimeoutElections*int64(m.opts.ElectionTicks)*m.opts.TickMS {
		m.dropQueue()
	}
}

// dropAbandoned is called before commands leave the queue. It drops those whose clients have given up, as
// takeTurnsWhile does. A queue that moves is not checked, because that takes a lock of each connection.
func (m *Node) dropAbandoned() {
	if m.now.MonotonicMS-m.stillSinceMS < m.opts.TickMS {
		return
	}
	m.queue.keep(func(p EncodedCommand) bool {
		isAbandoned := p.isAbandoned()
		if isAbandoned {
			m.notDone([]uint64{p.Number})
		}
		return !isAbandoned
	})
}

// dropQueue ends all waiting commands as not done.
func (m *Node) dropQueue() {
	m.endTurns()
	waiting := m.queue.waiting()
	m.notDone(ownNumbers(waiting))
	m.queue.drop(len(waiting))
}

// enqueue adds commands to the queue.
func (m *Node) enqueue(commands []EncodedCommand) {
	for _, p := range commands {
		if p.LeaderOnly && !m.leads() {
			m.notDone([]uint64{p.Number})
			continue
		}
		if p.Change && m.leads() {
			m.changes.queue = append(m.changes.queue, p)
			continue
		}
		if p.Grows && !p.forwarded && m.disks.full {
			m.fx.Refused = append(m.fx.Refused, p.Number)
			continue
		}
		if len(m.queue.waiting()) == 0 {
			m.stillSinceMS = m.now.MonotonicMS
		}
		m.queue.add(p)
	}
}

// refuseGrowing removes the commands that need space from the queue, because the cluster is full. Commands from other
// members were accepted already, and stay.
func (m *Node) refuseGrowing() {
	m.endTurns()
	m.queue.keep(func(p EncodedCommand) bool {
		if p.Grows && !p.forwarded {
			m.fx.Refused = append(m.fx.Refused, p.Number)
			return false
		}
		return true
	})
}

// dequeue removes a batch from the queue.
func (m *Node) dequeue(batch []EncodedCommand) {
	m.stillSinceMS = m.now.MonotonicMS
	m.queue.drop(len(batch))
}

// enqueueInternal queues a command of okapi's own. No caller waits for it.
func (m *Node) enqueueInternal(c command.Command) { m.enqueue([]EncodedCommand{internalCommand(c)}) }

// internalCommand encodes a command that only the leader proposes.
func internalCommand(c command.Command) EncodedCommand {
	return EncodedCommand{Encoded: command.AppendProposal(nil, &command.Proposal{Command: c}), LeaderOnly: true}
}
