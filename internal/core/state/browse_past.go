package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// AtTime returns a Browser of the znodes, or else of the plain keys, at a time in milliseconds since the epoch. It
// shows nothing that was written later. It may lack what was written in the second before, and for old times what was
// written within a small part of their age.
//
// The code is Compacted if the history does not go back that far: see Since. It is AmbiguousTime if SeqsAtTime finds
// several. If you read it in several steps, keep its sequence number pinned.
func (b Browser) AtTime(ms int64, node bool) (Browser, Code) {
	switch seqs := b.SeqsAtTime(ms); {
	case len(seqs) > 1:
		return b, AmbiguousTime
	case seqs[0] == b.view.seq:
		return b, OK
	case seqs[0] == 0:
		return b, Compacted
	default:
		return b.After(seqs[0], node)
	}
}

// SeqsAtTime returns the sequence numbers that a time may mean, oldest first, even if the history does not go back that
// far. There is at least one; 0 stands for an unknown one.
func (b Browser) SeqsAtTime(ms int64) []uint64 {
	t, search := b.view.timeline(), TimeSearch[uint64]{At: ms}
	for i := range t {
		search.Add(t[i].time, t[i].seq)
	}
	search.Add(b.view.time, b.view.seq)
	seqs := search.Places()
	if seqs[0] == 0 && len(t) > 0 && t[0].rev == 1 { // The cluster is younger than ms: nothing had been written.
		seqs[0] = t[0].seq
	}
	return slices.Compact(seqs)
}

// SeqPastTime returns a sequence number after which all changes were made later than a time.
func (b Browser) SeqPastTime(ms int64) uint64 {
	t, seq := b.view.m.timeline, b.view.seq
	for i := len(t) - 1; i >= 0 && t[i].time > ms; i-- {
		seq = t[i].seq
	}
	return seq
}

// Before returns a Browser of the znodes, or else of the plain keys, right before the command that made a change.
// number is the Seq of an ItemChange, be it of a znode or of a key. Codes are Compacted, and FutureRevision if there is
// no such change yet.
func (b Browser) Before(number uint64, node bool) (Browser, Code) {
	if number > b.view.seq {
		return b, FutureRevision
	}
	p := b.view.stepper()
	first := b.view.firstOfCommand(number, &p)
	if first == 0 || node && b.view.m.mayBeginEarlier(first, number) {
		return b, Compacted
	}
	return b.After(first-1, node)
}

// mayBeginEarlier reports whether the command of a znode's change may have changed a znode before first. A change of an
// ACL or the root keeps the revision. If a compacted key follows it, nothing tells whether one command made both.
func (m *Machine) mayBeginEarlier(first, number uint64) bool {
	if m.excerpt != nil || first > m.floorSeq(false) {
		return false
	}
	upTo := func(seq uint64) (last *treeVersion) {
		mvcc.ChangesBack(treeOf(m), seq, func(k *treeVersion) bool { last = k; return false })
		return last
	}
	own, begin, k := upTo(number), upTo(first), upTo(first-1)
	if k == nil || k.Seq() <= m.floorSeq(true) || !m.hasAuthor(k.Seq()) || begin.Seq() == first && begin.First() {
		return false
	}
	was := k.Prev().Live()
	keepsRevision := was != nil && !k.Deleted() && k.Record.mod == was.Record.mod && k.Record.children == was.Record.children
	return keepsRevision && k.Rev >= own.Rev-1
}

// Since returns the earliest time for which AtTime has an answer, in milliseconds since the epoch.
func (b Browser) Since(node bool) int64 {
	t, from := b.view.timeline(), max(b.view.m.floorSeq(node), b.CopiedAt(node))
	for i := range t {
		if t[i].seq >= from {
			return t[i].time
		}
	}
	return b.view.time
}

// After returns a Browser of the znodes, or else of the plain keys, at the sequence number at which an earlier command
// ended. The code is Compacted if the history does not go back that far.
func (b Browser) After(seq uint64, node bool) (Browser, Code) {
	if seq < max(b.view.m.floorSeq(node), b.CopiedAt(node)) {
		return b, Compacted
	}
	return b.At(min(seq, b.view.seq)), OK
}

// floorSeq returns the lowest sequence number at which all znodes, or else all plain keys, can be read.
func (m *Machine) floorSeq(node bool) uint64 {
	if m.excerpt != nil {
		return m.excerpt.floor
	}
	if node {
		return m.treeFloorSeq()
	}
	return plainOf(m).SeqAt(plainOf(m).Floor())
}

// treeFloorSeq is floorSeq for the tree. A revision can stay for days while ACLs change, or znodes beside a followed
// etcd. So the changes at the floor's own revision belong to the history, except those of an import or a first copy.
func (m *Machine) treeFloorSeq() uint64 {
	seq, copied := treeOf(m).SeqAt(treeOf(m).Floor()), m.copiesOf(true).begin
	if m.mount.prefix == "" || len(m.timeline) == 0 || m.isCopy() && copied == 0 {
		return seq
	}
	return min(seq, max(firstSince(treeOf(m), treeOf(m).Floor(), seq+1)-1, m.timeline[0].seq, copied))
}

// firstOfCommand returns the sequence number of the first change that the command of a change made, in either space; 0
// if that is no longer known. Each sequence number belongs to a version in one of the two spaces.
func (v *View) firstOfCommand(number uint64, p *stepper) uint64 {
	if v.m.excerpt != nil {
		return v.m.excerpt.commands[number]
	}
	return v.firstAbove(number, v.m.floorSeq(false), v.m.floorSeq(true), p)
}

// firstAbove is firstOfCommand for a caller that knows above which numbers the two spaces have all changes.
func (v *View) firstAbove(number, keyFloor, nodeFloor uint64, p *stepper) uint64 {
	for at := number; at > 0; p.yieldIfDue() {
		next, first := walkCommandBack(v, plainOf(v.m), keyFloor, at, p)
		if first == 0 && next == at {
			next, first = walkCommandBack(v, treeOf(v.m), nodeFloor, at, p)
		}
		switch {
		case first != 0:
			return first
		case next == at:
			return v.m.firstByRevision(at, number)
		}
		at = next
	}
	return 0
}

// walkCommandBack follows a command back through its changes in one space, from the number at on, until the next change
// is not in this space. It returns the number where it ended, and the first change of the command if it has found it.
// Changes behind a compaction do not count: they are only kept until the memory is needed, and snapshots lack them.
func walkCommandBack[R any](v *View, sp *mvcc.Space[R], floor, at uint64, p *stepper) (next, first uint64) {
	mvcc.ChangesBack(sp, at, func(k *mvcc.Version[R]) bool {
		switch {
		case k.Seq() != at || at <= floor:
			return false
		case k.First():
			first = at
			return false
		case !v.m.hasAuthor(at):
			return false
		}
		at--
		p.count(0)
		return !p.due()
	})
	return at, first
}

// firstByRevision is firstOfCommand where the versions do not tell. Either the change at was made before versions had
// authors, or one space has forgotten it and the change behind it belongs to the same command. Then the revision tells
// commands apart.
func (m *Machine) firstByRevision(at, number uint64) uint64 {
	oneCount := m.mount.prefix != "" // both spaces share the revision
	key, node := revisionAt(plainOf(m), at), revisionAt(treeOf(m), at)
	if key+node == 0 {
		if at == number || !oneCount {
			return 0
		}
		key, node = revisionAt(plainOf(m), at+1), revisionAt(treeOf(m), at+1)
	}
	first := at
	if oneCount || key > 0 {
		first = firstSince(plainOf(m), key+node, first)
	}
	if oneCount {
		first = firstSince(treeOf(m), key+node, first)
	}
	return first
}

// revisionAt returns the revision of the change with a sequence number; 0 if it is not in this space, or behind a
// compaction.
func revisionAt[R any](sp *mvcc.Space[R], seq uint64) (rev int64) {
	floor := sp.SeqAt(sp.Floor())
	mvcc.ChangesBack(sp, seq, func(k *mvcc.Version[R]) bool {
		if k.Seq() == seq && seq > floor {
			rev = k.Rev
		}
		return false
	})
	return rev
}

// firstSince returns the sequence number of the first change from a revision on, or at if that is lower.
func firstSince[R any](sp *mvcc.Space[R], rev int64, at uint64) uint64 {
	sp.Changes(max(rev, sp.Floor()), func(k *mvcc.Version[R]) bool {
		at = min(at, k.Seq())
		return false
	})
	return at
}

// hasAuthor says whether a version with a sequence number has an author.
func (m *Machine) hasAuthor(seq uint64) bool { return len(m.timeline) > 0 && seq > m.timeline[0].seq }
