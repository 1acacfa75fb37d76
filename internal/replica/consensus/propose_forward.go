package consensus

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

const (
	// forwardWindow is how many frames with commands may be on their way to the leader. More commands wait and form
	// larger batches. All members of a cluster should have the same number: otherwise frames are refused and have to be
	// sent again.
	forwardWindow = 8
	// forwardedBytes limits the commands of other members that wait at the leader. It refuses further frames, and their
	// commands are *not done*.
	forwardedBytes = 64 << 20
)

// A member that does not lead forwards each command to the leader, once. It numbers its frames, and the leader accepts
// them only in sequence. After a lost frame, the leader accepts nothing until the member opens a new epoch. That closes
// the epoch before, and the answer says which of its frames had been accepted. The commands in the others are certainly
// not done, although frames may be lost, repeated and reordered.
//
// The leader of a full cluster accepts frames too. It leaves out the commands that need space and lists them in its
// answers: they are certainly not done either. The rest of the frame keeps its order.
//
// All this ends with the term. The first entry of a newer term settles the commands that were sent to an earlier
// leader.

// forwardTimeoutTicks is how many ticks a frame may stay unanswered before its epoch is closed.
const forwardTimeoutTicks = 5

// sentForward is a frame that the leader has not confirmed yet.
type sentForward struct {
	seq     uint64
	numbers []uint64 // of the commands, in the order of the frame
	ticks   int      // since it was sent
	large   bool     // larger than a whole window of batches: the next frame waits until this one is confirmed
}

// forwardSender is the part of a member that does not lead.
type forwardSender struct {
	window      int // how many frames may be on their way
	incarnation uint64
	term        uint64 // of the leader that the open epoch is for
	epoch, seq  uint64
	open        []sentForward // of this epoch
	closing     []sentForward // of the epoch before, until the leader has closed it
}

// address makes the leader of a term the receiver. What is on its way to an earlier leader is settled by the first
// entry of the new term.
func (s *forwardSender) address(term uint64) {
	if term == s.term {
		return
	}
	s.term, s.open, s.closing = term, nil, nil
	s.epoch, s.seq = s.epoch+1, 0
}

// ready tells whether another frame may be sent.
func (s *forwardSender) ready() bool {
	last := len(s.open) - 1
	return last < 0 || last+1 < s.window && !s.open[last].large
}

// send makes the next frame.
func (s *forwardSender) send(batch sentForward, proposals [][]byte) *forward {
	s.seq++
	batch.seq = s.seq
	s.open = append(s.open, batch)
	f := s.opening()
	f.seq, f.proposals = s.seq, proposals
	return f
}

// opening makes an empty frame that opens the epoch.
func (s *forwardSender) opening() *forward {
	return &forward{term: s.term, incarnation: s.incarnation, epoch: s.epoch}
}

// tick counts how long frames have been unanswered. It returns a frame to send, if any: one that opens a new epoch, or
// that repeats this.
func (s *forwardSender) tick() *forward {
	for i := range s.open {
		s.open[i].ticks++
	}
	if len(s.closing) > 0 {
		return s.opening()
	}
	if len(s.open) == 0 || s.open[0].ticks < forwardTimeoutTicks {
		return nil
	}
	s.closing, s.open = s.open, nil
	s.epoch, s.seq = s.epoch+1, 0
	return s.opening()
}

// acknowledged takes the leader's answer. It returns the commands in frames that the leader will never accept, and
// those that it left out because the cluster is full. None of them is done.
func (s *forwardSender) acknowledged(a *forwardAck) (notDone, refused []uint64) {
	if a.term != s.term || a.incarnation != s.incarnation || a.epoch != s.epoch {
		return nil, nil
	}
	for _, f := range s.closing {
		if f.seq >= a.closed {
			notDone = append(notDone, f.numbers...)
		} else {
			refused = f.appendNamed(refused, a.closedRefused)
		}
	}
	s.closing = nil
	for len(s.open) > 0 && s.open[0].seq < a.next {
		refused = s.open[0].appendNamed(refused, a.refused)
		s.open = s.open[1:]
	}
	return notDone, refused
}

// appendNamed appends the numbers of those commands of the frame that are in refusals.
func (f *sentForward) appendNamed(to []uint64, refusals []refusedCommands) []uint64 {
	for _, r := range refusals {
		if r.seq != f.seq {
			continue
		}
		for _, place := range r.places {
			if place < uint64(len(f.numbers)) {
				to = append(to, f.numbers[place])
			}
		}
	}
	return to
}

// forwardReceiver is the leader's part, for one member and one term.
type forwardReceiver struct {
	window      int    // how many frames the sender may have on their way
	incarnation uint64 // the latest; frames of earlier ones may still arrive
	epoch       uint64
	next        uint64
	closed      uint64
	// refused is what was left out of the newest accepted frames, as many as the window has: the sender cannot wait for
	// more. When an epoch is closed, its list becomes closedRefused.
	refused, closedRefused []refusedCommands
}

// accept takes a frame, and tells whether its commands are to be proposed. The commands at the positions in leaveOut
// are not, and are noted as refused. answer is nil if the frame is too old for one.
func (r *forwardReceiver) accept(f *forward, room bool, leaveOut []uint64) (answer *forwardAck, accepted bool) {
	if f.incarnation > r.incarnation {
		r.incarnation, r.epoch, r.next, r.refused = f.incarnation, 0, 1, nil
	}
	if f.incarnation < r.incarnation || f.epoch < r.epoch {
		return nil, false
	}
	if f.epoch > r.epoch {
		r.closed, r.closedRefused = 1, nil
		if f.epoch == r.epoch+1 {
			r.closed, r.closedRefused = r.next, r.refused
		}
		r.epoch, r.next, r.refused = f.epoch, 1, nil
	}
	if f.seq == r.next && room {
		r.next++
		accepted = true
		r.refuse(f.seq, leaveOut)
	}
	return &forwardAck{
		term: f.term, incarnation: f.incarnation, epoch: r.epoch, next: r.next, closed: r.closed,
		refused: r.refused, closedRefused: r.closedRefused,
	}, accepted
}

// refuse notes what is left out of the frame that was just accepted. It forgets the notes about frames that are at
// least a window older: the sender has the answers to those, or it would not have sent this frame.
func (r *forwardReceiver) refuse(seq uint64, places []uint64) {
	r.refused = slices.DeleteFunc(r.refused, func(f refusedCommands) bool { return f.seq+uint64(r.window) <= seq })
	if len(places) > 0 {
		r.refused = append(r.refused, refusedCommands{seq, places})
	}
}

// forwardQueue sends the waiting commands to the leader, which is another member. A removed member gets no more
// entries, so it would never learn their results. Its commands are not done, and clients can send them elsewhere.
func (m *Node) forwardQueue() {
	if len(m.queue.waiting()) == 0 {
		return
	}
	if m.changes.members.WasRemoved(m.id) {
		m.dropQueue()
		return
	}
	term := m.term()
	if m.sender.address(term); m.sender.ready() {
		m.dropAbandoned()
	}
	for len(m.queue.waiting()) > 0 && m.sender.ready() {
		batch := m.queue.batch()
		sent := sentForward{numbers: ownNumbers(batch), large: len(batch[0].Encoded) > m.sender.window*m.opts.Limits.BatchBytes}
		invariant.Assert(len(sent.numbers) == len(batch), "a member that does not lead holds commands of its own alone")
		m.waiters.Sent(term, sent.numbers)
		m.sendBulk(m.soft.Lead, m.sender.send(sent, m.queue.encoded(batch)).encode())
		m.dequeue(batch)
	}
}

// receiveForward takes commands from another member.
func (m *Node) receiveForward(from uint64, f *forward) {
	if !m.leads() || f.term != m.term() {
		return // settled by the first entry of the newer term
	}
	r := m.receivers[from]
	if r == nil {
		r = &forwardReceiver{window: m.opts.Limits.ForwardWindow}
		m.receivers[from] = r
	}
	commands, leaveOut := f.commands(m.disks.full)
	answer, accepted := r.accept(f, m.queue.bytes < m.opts.Limits.ForwardedBytes, leaveOut)
	if accepted {
		m.enqueue(commands)
	}
	if answer != nil {
		m.send(from, answer.encode())
	}
}

// commands returns the commands of a frame, and the positions of those that are left out because the cluster is full.
// What cannot be decoded is dropped: in the log, it would stop every member.
func (f *forward) commands(full bool) (commands []EncodedCommand, leaveOut []uint64) {
	commands = make([]EncodedCommand, 0, len(f.proposals))
	var peeker command.Peeker
	for i, encoded := range f.proposals {
		p, err := peeker.Peek(encoded)
		if err != nil {
			continue
		}
		grows := command.Grows(p.Command)
		if full && grows {
			leaveOut = append(leaveOut, uint64(i))
			continue
		}
		commands = append(commands, EncodedCommand{
			Encoded: encoded, Grows: grows, forwarded: true, Change: p.Command.Kind() == command.KindChangeMembers,
		})
	}
	return commands, leaveOut
}

// dropForwarded removes commands from the queue of a member that no longer leads: those of other members, which learn
// that from the first entry of the new term, and its own that only a leader may propose, which are not done. Its other
// commands stay for the next leader.
func (m *Node) dropForwarded() {
	m.queue.keep(func(p EncodedCommand) bool {
		if p.LeaderOnly {
			m.notDone([]uint64{p.Number})
		}
		return !p.LeaderOnly && !p.forwarded
	})
}
