package state

import (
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
	// later has the other copies of a ZooKeeper that the history has. Those of an etcd end with a compaction.
	later []copySpan
}

// copySpan has the sequence numbers of the complete states before and after a copy.
type copySpan struct{ from, to uint64 }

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

// endLater records the end of a later copy of the znodes.
func (c *copies) endLater(m *Machine) {
	if c.lastComplete == 0 || c.lastComplete == m.seq {
		return
	}
	floor := floorSeq(m, true)
	c.later = append(slices.DeleteFunc(slices.Clone(c.later), func(s copySpan) bool { return s.to <= floor }), copySpan{c.lastComplete, m.seq})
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
func AwaitsUsers(v View) bool { return v.isIncomplete(false) && v.m.followedEtcd.Revision == 0 }

// CopiedAt returns the sequence number at which the znodes, or else the keys, were first copied from a source. It is 0
// if they began in this cluster. No earlier state has the data of its time.
func (b Browser) CopiedAt(node bool) uint64 {
	m := b.view.m
	if b.IsPast() {
		m = b.view.today.m
	}
	return m.copiesOf(node).begin
}

// IsIncomplete reports whether the znodes, or else the keys, are being copied from a source. They then are a mix that
// the source never had, which no client may see.
func (b Browser) IsIncomplete(node bool) bool { return b.view.isIncomplete(node) }

func (v *View) isIncomplete(node bool) bool {
	if node {
		return v.Awaited.Znodes || v.m.following.Phase == command.Copying
	}
	return v.Awaited.Keys || v.m.followedEtcd.Phase == command.Copying
}

// readsIncomplete reports whether the read of a client would see a part of a copy.
func readsIncomplete(v *View, c *command.Caller, read command.Command) bool {
	if !v.isIncomplete(true) && !v.isIncomplete(false) || c.Protocol == command.Internal {
		return false
	}
	keys, znodes := spacesOf(v.m, read)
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
	}
}

func (d *decoder) copies(format uint64) copies {
	c := copies{begin: d.uint(), gap: d.int()}
	if format < formatCopies {
		return c
	}
	c.lastComplete = d.uint()
	for range d.count() {
		c.later = append(c.later, copySpan{d.uint(), d.uint()})
	}
	return c
}
