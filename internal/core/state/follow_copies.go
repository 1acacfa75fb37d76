package state

import (
	"math"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// copies says which states of the history the source never had. A copy takes many commands, and a restore of a state
// between them would delete data at the source.
type copies struct {
	// begin is the sequence number at which the first copy was complete, or 0.
	begin uint64
	// gap is the result of ChangeLog.Gap.
	gap int64
	// lastComplete is the sequence number before the copy that is under way. It is 0 for the first one.
	lastComplete uint64
	// later has the other copies, in order. It outlasts compactions, because the history on disk does.
	later []copySpan
}

// copySpan lies between two complete states.
type copySpan struct {
	// from and to are their sequence numbers. to is the highest number until an etcd is copied up to toRevision.
	from, to uint64
	// fromRevision and toRevision are their revisions at an etcd.
	fromRevision, toRevision int64
}

// copiesMax limits copies.later.
const copiesMax = 1000

func (m *Machine) copiesOf(node bool) *copies {
	if node {
		return &m.notes[command.SourceZooKeeper].copies
	}
	return &m.notes[command.SourceEtcd].copies
}

// beginCopy records the state before a later copy. A copy that is resumed keeps its beginning.
func (c *copies) beginCopy(m *Machine, before command.FollowPhase) {
	switch {
	case before == command.NotFollowing:
		c.lastComplete = 0
	case before == command.Following && m.level >= command.LevelCopies:
		c.lastComplete = m.seq
	}
}

// endFirst records the end of the first copy.
func (c *copies) endFirst(m *Machine) {
	if m.level >= command.LevelSourceNotes && c.begin == 0 {
		c.begin = m.seq
	}
}

// add records a later copy. If there are too many, the history up to the end of the oldest one counts as unknown.
func (c *copies) add(s copySpan) {
	if len(c.later) == copiesMax {
		c.begin, c.later = c.later[0].to, c.later[1:]
	}
	c.later = append(c.later, s)
}

// endLater records the end of a later copy of the znodes.
func (c *copies) endLater(m *Machine) {
	if c.lastComplete > 0 && c.lastComplete < m.seq {
		c.add(copySpan{from: c.lastComplete, to: m.seq})
	}
}

// beginGap records that an etcd has compacted the revisions between that of the copy and another one.
func (c *copies) beginGap(m *Machine, compacted int64) {
	c.gap = compacted
	if open := c.openGap(); open != nil {
		open.toRevision = compacted
	} else if c.lastComplete > 0 {
		c.add(copySpan{m.seq, math.MaxUint64, m.followedEtcd.Revision, compacted})
	}
}

// maybeEndGap ends a gap that the copy has passed. The rest of a snapshot is the real history of the etcd.
func (c *copies) maybeEndGap(m *Machine, revision int64) {
	if open := c.openGap(); open != nil && revision >= open.toRevision {
		open.to = m.seq
	}
}

func (c *copies) openGap() *copySpan {
	if n := len(c.later); n > 0 && c.later[n-1].to == math.MaxUint64 {
		return &c.later[n-1]
	}
	return nil
}

// kept returns what stays when the cluster forgets the source. The history stays, and so do the bounds in it.
func (c *copies) kept(m *Machine) copies {
	if open := c.openGap(); open != nil {
		open.to, open.toRevision = m.seq, m.revision
	}
	return copies{begin: c.begin, later: c.later}
}

// LacksRevision reports whether a Browser from AtRevision shows keys that the followed etcd never had, because it had
// compacted that revision. A state from the disk does not know where the first copy was compacted.
func (b Browser) LacksRevision(rev int64) bool {
	c := b.view.latest().copiesOf(false)
	return b.IsPast() && b.view.seq < c.begin ||
		slices.ContainsFunc(c.later, func(s copySpan) bool { return s.fromRevision < rev && rev < s.toRevision })
}

// Complete returns a Browser of znodes, or else of keys, that the source has had. A later copy counts as one command:
// within it, this is the state before it. Codes are Compacted, and Incomplete if a copy has no such state and has not
// ended.
func (b Browser) Complete(node bool) (Browser, Code) {
	c, seq := b.view.m.copiesOf(node), b.view.seq
	if b.IsIncomplete(node) && (c.lastComplete == 0 || seq > c.lastComplete) {
		if before, code := b.After(c.lastComplete, node); c.lastComplete > 0 && code == OK {
			return before, OK
		}
		return b, Incomplete
	}
	for _, s := range c.later {
		if s.from < seq && seq < s.to {
			return b.After(s.from, node)
		}
	}
	return b, OK
}

// Awaited says which data a cluster is to copy from a source, and has not begun to. They are unknown, and not empty.
type Awaited struct{ Znodes, Keys bool }

// AwaitsUsers reports whether the users of a followed etcd may be missing. They are copied before its first key.
func (v View) AwaitsUsers() bool { return v.isIncomplete(false) && v.m.followedEtcd.Revision == 0 }

// CopiedAt returns the sequence number at which the znodes, or else the keys, were first copied from a source. It is 0
// if they began in this cluster. No earlier state has the data of its time.
func (b Browser) CopiedAt(node bool) uint64 { return b.view.latest().copiesOf(node).begin }

// IsIncomplete reports whether the znodes, or else the keys, are being copied from a source. They then are a mix that
// the source never had, which no client may see.
func (b Browser) IsIncomplete(node bool) bool { return b.view.isIncomplete(node) }

// IsAnyIncomplete reports whether IsIncomplete holds for the znodes or the keys.
func (b Browser) IsAnyIncomplete() bool { return b.view.isAnyIncomplete() }

func (v *View) isAnyIncomplete() bool { return v.isIncomplete(true) || v.isIncomplete(false) }

func (v *View) isIncomplete(node bool) bool {
	if node {
		return v.Awaited.Znodes || v.m.following.Phase == command.Copying
	}
	return v.Awaited.Keys || v.m.followedEtcd.Phase == command.Copying
}

// readsIncomplete reports whether the read of a client would see a part of a copy.
func (v *View) readsIncomplete(c *command.Caller, read command.Command) bool {
	if !v.isAnyIncomplete() || c.Protocol == command.Internal {
		return false
	}
	keys, znodes := v.m.spacesOf(read)
	return keys && v.isIncomplete(false) || znodes && v.isIncomplete(true)
}

// Gap returns the revision below which this log lacks changes of a followed etcd, or -1. A watch below it must end as
// compacted, also before a new copy is complete.
func (l ChangeLog) Gap() int64 {
	if gap := l.view.m.notes[command.SourceEtcd].gap; gap > 0 && !l.tree {
		return gap
	}
	return -1
}

func (e *encoder) copies(c *copies, format uint64) {
	e.uint(c.begin)
	e.ints(c.gap)
	if format < formatCopies {
		return
	}
	e.uint(c.lastComplete)
	e.uint(uint64(len(c.later)))
	for _, s := range c.later {
		e.uint(s.from)
		e.uint(s.to)
		e.ints(s.fromRevision, s.toRevision)
	}
}

func (d *decoder) copies(format uint64) copies {
	c := copies{begin: d.uint(), gap: d.int()}
	if format < formatCopies {
		return c
	}
	c.lastComplete = d.uint()
	for range d.count() {
		c.later = append(c.later, copySpan{d.uint(), d.uint(), d.int(), d.int()})
	}
	return c
}
