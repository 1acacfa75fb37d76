package consensus

import (
	"encoding/binary"
	"errors"
)

// frameKind is the first byte of a frame between members.
type frameKind byte

const (
	frameRaft       frameKind = 1 // a raft message, as protobuf
	frameForward    frameKind = 2 // commands for the leader
	frameForwardAck frameKind = 3 // their outcome, as far as the leader knows
	frameTouch      frameKind = 4 // sessions and leases that were touched, and questions about them
	frameTouchAck   frameKind = 5 // the leader counts the touches, and answers
	frameCutQuery   frameKind = 6 // how far does your log reach?
	frameCutAnswer  frameKind = 7
	frameCutRemoved frameKind = 8 // members that were removed and will never answer that; older members ignore it

	// Older members ignore these too, and so take no part in comparisons.
	frameDigestQuery frameKind = 9  // what is the digest of your state after this entry?
	frameDigest      frameKind = 10 // the answer
	frameRepairQuery frameKind = 11 // my state is wrong: send me a snapshot of this entry or a later one
	frameRepair      frameKind = 12 // announces that snapshot

	// A majority has stored all membership changes up to an entry; older members ignore it.
	frameRemovalNotice frameKind = 13

	// A request to prepare a large deletion, or the answer to it; older members ignore it.
	framePrepare frameKind = 14
)

// OverheadBytes is how much larger than a command a frame with that command alone can be: a message of raft with the
// entry, or a forward.
const OverheadBytes = 1 << 10

// errFrame is returned for a frame that cannot be decoded. Links verify checksums, so the peer has another version or a
// bug. The frame is dropped.
var errFrame = errors.New("malformed frame")

// forward carries commands of one member to the leader. The leader accepts the frames of an epoch only in sequence. So
// the sender knows which commands a lost frame has taken along; see propose_forward.go.
type forward struct {
	term        uint64 // of the leader it is addressed to
	incarnation uint64 // of the sender's process; higher after each start
	epoch       uint64
	seq         uint64 // from 1 in each epoch; 0 only opens the epoch
	proposals   [][]byte
}

// forwardAck answers a forward.
type forwardAck struct {
	term        uint64 // the term the forward was addressed to
	incarnation uint64 // as in the forward
	epoch       uint64 // the epoch that is open
	next        uint64 // the leader has accepted the frames of epoch below next, and no other one so far
	closed      uint64 // frames below closed of the epoch before were accepted, and no other one will be
	// refused are the commands that were left out of accepted frames of epoch, closedRefused those of the epoch before.
	// Each answer repeats everything that the sender may not know yet, because answers can be lost.
	refused, closedRefused []refusedCommands
}

// refusedCommands are the commands of an accepted frame that the leader left out, because they need space and the disks
// of the cluster were full. It took all others in the frame.
type refusedCommands struct {
	seq    uint64
	places []uint64 // positions in the frame, from 0
}

// touch reports the sessions and leases that were touched at a member since its last report. It also carries the
// questions of that member's clients to the leader.
type touch struct {
	term   uint64
	report uint64
	low    bool  // the member's disk has less free space than its reserve
	tick   int64 // of the leader's Lessor: the latest one in which the report can have been sent; 0: not known
	ids    []agedID
	renew  []agedID // to be renewed; clients wait for the answer
	look   []int64  // clients ask how much time these have left

	heard int64 // at the leader: the tick in which the report arrived
}

// hasQuestions tells whether the report has questions.
func (t *touch) hasQuestions() bool { return len(t.renew)+len(t.look) > 0 }

// touchAck confirms a report: its touches count from now on.
type touchAck struct {
	term, report uint64
	heard        int64 // the tick of the leader's Lessor in which the report arrived
	// decided says that the questions of the report are answered too. What was to be renewed has been, unless it is in
	// gone or open. Without it, only the ids in left are answered: they live. Older members ignore those.
	decided bool
	full    bool    // the disks of the cluster are full: commands that need space are refused
	gone    []int64 // no such session or lease
	open    []int64 // its time is up, and its end is not decided yet
	left    []timeLeft
}

// timeLeft is how long a session or lease has before it may expire.
type timeLeft struct{ id, ms int64 }

func (f *forward) encode() []byte {
	size := 1 + 5*binary.MaxVarintLen64
	for _, p := range f.proposals {
		size += binary.MaxVarintLen64 + len(p)
	}
	b := make([]byte, 0, size)
	b = append(b, byte(frameForward))
	b = appendUvarints(b, f.term, f.incarnation, f.epoch, f.seq, uint64(len(f.proposals)))
	for _, p := range f.proposals {
		b = binary.AppendUvarint(b, uint64(len(p)))
		b = append(b, p...)
	}
	return b
}

// decodeForward parses a forward; its proposals alias body.
func decodeForward(body []byte) (*forward, error) {
	r := frameReader{rest: body}
	f := &forward{term: r.uvarint(), incarnation: r.uvarint(), epoch: r.uvarint(), seq: r.uvarint()}
	n := r.uvarint()
	if r.bad || n > uint64(len(r.rest)) {
		return nil, errFrame
	}
	f.proposals = make([][]byte, 0, min(n, 1024)) // as many as a member sends at most
	for range n {
		f.proposals = append(f.proposals, r.bytes())
	}
	return f, r.done()
}

func (a *forwardAck) encode() []byte {
	b := appendUvarints([]byte{byte(frameForwardAck)}, a.term, a.incarnation, a.epoch, a.next, a.closed)
	return appendRefusals(appendRefusals(b, a.refused), a.closedRefused)
}

func decodeForwardAck(body []byte) (*forwardAck, error) {
	r := frameReader{rest: body}
	a := &forwardAck{term: r.uvarint(), incarnation: r.uvarint(), epoch: r.uvarint(), next: r.uvarint(), closed: r.uvarint()}
	a.refused, a.closedRefused = r.refusals(), r.refusals()
	return a, r.done()
}

func (t *touch) encode() []byte {
	b := make([]byte, 0, 1+7*binary.MaxVarintLen64+(8+2)*(len(t.ids)+len(t.renew))+8*len(t.look))
	b = appendUvarints(append(b, byte(frameTouch)), t.term, t.report, flagBits(t.low), uint64(t.tick))
	return appendIDs(appendAgedIDs(appendAgedIDs(b, t.ids), t.renew), t.look)
}

func decodeTouch(body []byte) (*touch, error) {
	r := frameReader{rest: body}
	t := &touch{term: r.uvarint(), report: r.uvarint()}
	r.flags(&t.low)
	t.tick = int64(r.uvarint())
	t.ids, t.renew, t.look = r.agedIDs(), r.agedIDs(), r.ids()
	return t, r.done()
}

func (a *touchAck) encode() []byte {
	b := appendUvarints([]byte{byte(frameTouchAck)}, a.term, a.report, uint64(a.heard), flagBits(a.decided, a.full))
	b = appendIDs(appendIDs(b, a.gone), a.open)
	b = binary.AppendUvarint(b, uint64(len(a.left)))
	for _, l := range a.left {
		b = binary.BigEndian.AppendUint64(b, uint64(l.id))
		b = binary.BigEndian.AppendUint64(b, uint64(l.ms))
	}
	return b
}

func decodeTouchAck(body []byte) (*touchAck, error) {
	r := frameReader{rest: body}
	a := &touchAck{term: r.uvarint(), report: r.uvarint(), heard: int64(r.uvarint())}
	r.flags(&a.decided, &a.full)
	a.gone, a.open = r.ids(), r.ids()
	for range r.count(16) {
		a.left = append(a.left, timeLeft{id: r.int64(), ms: r.int64()})
	}
	return a, r.done()
}

func appendIDs(b []byte, ids []int64) []byte {
	b = binary.AppendUvarint(b, uint64(len(ids)))
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

func appendAgedIDs(b []byte, all []agedID) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, d := range all {
		b = binary.AppendUvarint(binary.BigEndian.AppendUint64(b, uint64(d.id)), d.age)
	}
	return b
}

func appendRefusals(b []byte, refusals []refusedCommands) []byte {
	b = binary.AppendUvarint(b, uint64(len(refusals)))
	for _, f := range refusals {
		b = appendUvarints(appendUvarints(b, f.seq, uint64(len(f.places))), f.places...)
	}
	return b
}

func appendUvarints(b []byte, vs ...uint64) []byte {
	for _, v := range vs {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// flagBits packs flags into a number, the first one into the lowest bit.
func flagBits(flags ...bool) (bits uint64) {
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	return bits
}

// frameReader reads the fields of a frame in order, and remembers whether one was missing.
type frameReader struct {
	rest []byte
	bad  bool
}

func (r *frameReader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.bad = true
		r.rest = nil
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// flags reads as many flags as flagBits has packed.
func (r *frameReader) flags(into ...*bool) {
	bits := r.uvarint()
	r.bad = r.bad || bits>>len(into) != 0
	for i, flag := range into {
		*flag = bits>>i&1 == 1
	}
}

// count reads the number of items that follow, each of at least size bytes. It is 0 if they cannot fit.
func (r *frameReader) count(size int) int {
	n := r.uvarint()
	if r.bad || n > uint64(len(r.rest)/size) {
		r.bad = true
		return 0
	}
	return int(n)
}

// int64 reads a number of eight bytes. The caller has checked with count that they are there.
func (r *frameReader) int64() int64 {
	v := binary.BigEndian.Uint64(r.rest)
	r.rest = r.rest[8:]
	return int64(v)
}

// ids reads a list of ids; nil for an empty one.
func (r *frameReader) ids() []int64 {
	n := r.count(8)
	if n == 0 {
		return nil
	}
	ids := make([]int64, n)
	for i := range ids {
		ids[i] = r.int64()
	}
	return ids
}

// agedIDs reads a list of ids with their ages; nil for an empty one.
func (r *frameReader) agedIDs() []agedID {
	n := r.count(8 + 1)
	if n == 0 {
		return nil
	}
	all := make([]agedID, n)
	for i := range all {
		if len(r.rest) < 8 { // the ages were longer than count assumes
			r.bad = true
			return nil
		}
		all[i] = agedID{r.int64(), r.uvarint()}
	}
	return all
}

// refusals reads what appendRefusals wrote; nil for an empty list.
func (r *frameReader) refusals() (refusals []refusedCommands) {
	for range r.count(2) {
		f := refusedCommands{seq: r.uvarint()}
		for range r.count(1) {
			f.places = append(f.places, r.uvarint())
		}
		refusals = append(refusals, f)
	}
	return refusals
}

func (r *frameReader) bytes() []byte {
	n := r.uvarint()
	if r.bad || n > uint64(len(r.rest)) {
		r.bad = true
		r.rest = nil
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// done returns errFrame unless the frame had all fields and nothing else.
func (r *frameReader) done() error {
	if r.bad || len(r.rest) != 0 {
		return errFrame
	}
	return nil
}
