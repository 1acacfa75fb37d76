package state

import "github.com/okapi-kv/okapi/internal/core/mvcc"

// Floors are the lowest revisions that a machine can read.
type Floors struct {
	keys, compacted, nodes, tree int64
	cut                          uint64
}

// Floors returns the present ones.
func (m *Machine) Floors() Floors {
	return Floors{plainOf(m).Floor(), m.compacted, treeOf(m).Floor(), m.treeHistory.floor, treeOf(m).Cut()}
}

// Reopen makes everything readable that has been since the machine had these floors. Nothing may have been reclaimed
// since then, and nothing may be applied later.
func (m *Machine) Reopen(f Floors) {
	plainOf(m).Reopen(f.keys, 0)
	treeOf(m).Reopen(f.nodes, f.cut)
	m.compacted, m.treeHistory.floor = f.compacted, f.tree
}

// Moment is a moment in the past: one of a time in milliseconds since the epoch, an etcd revision, and the number of a
// change.
type Moment struct {
	TimeMS, Revision int64
	Change           uint64
}

// Moment returns the moment at which a view ends, with all three numbers.
func (v View) Moment() Moment { return Moment{TimeMS: v.time, Revision: v.revision, Change: v.seq} }

// IsUntil reports whether a moment is not after another one, which has all three numbers.
func (m Moment) IsUntil(end Moment) bool {
	return m.TimeMS <= end.TimeMS && m.Revision <= end.Revision && m.Change <= end.Change
}

// LastForgotten returns the number of the newest change of znodes, or else of plain keys, that is before the history;
// 0 if the history has all.
func (b Browser) LastForgotten(node bool) uint64 {
	if node && treeOf(b.view.m).Floor() == 0 && b.view.m.excerpt == nil {
		return 0
	}
	return b.view.m.floorSeq(node)
}

// Trace says where the older changes of an item are. It is for a search through the states of the past, and checks no
// rights: callers must not show it.
type Trace struct {
	// Seq is the number of the version that is in force; 0 if the item does not exist. There is no change between it
	// and the number that was asked for.
	Seq uint64
	// IsCreation says that this version has created the item.
	IsCreation bool
	// WrittenMS is the time of the last change of a znode, if it is known. It is earlier than the version if children
	// have come or gone since. The clock may have been wrong, so check with IsSame.
	WrittenMS int64

	mzxid             int64
	version, aversion int32
}

// Trace returns the Trace of an item at a sequence number, which must not be below LastForgotten.
func (b Browser) Trace(name string, node bool, seq uint64) Trace {
	p := b.view.stepper()
	if !node {
		k := keyAt(plainOf(b.view.m), name, seq, &p)
		if k == nil {
			return Trace{}
		}
		return Trace{Seq: k.Seq(), IsCreation: k.Record.version == 1}
	}
	n := keyAt(treeOf(b.view.m), name, seq, &p)
	if n == nil {
		return Trace{}
	}
	z := &n.Record
	t := Trace{Seq: n.Seq(), mzxid: z.mzxid, version: z.version, aversion: z.aversion}
	if z.aversion == 0 {
		t.IsCreation, t.WrittenMS = z.czxid == z.mzxid && z.version == 0 && z.creates == 0, z.mtime
	}
	return t
}

// IsSame reports whether a znode has not changed between two Traces.
func (t Trace) IsSame(other Trace) bool {
	return t.Seq > 0 && other.Seq > 0 && t.mzxid == other.mzxid && t.version == other.version && t.aversion == other.aversion
}

// HasChanges reports whether an item has a version above one sequence number, up to another one. It checks no rights.
func (b Browser) HasChanges(name string, node bool, after, upTo uint64) bool {
	p := b.view.stepper()
	if node {
		return hasVersion(treeOf(b.view.m), name, after, upTo, &p)
	}
	return hasVersion(plainOf(b.view.m), name, after, upTo, &p)
}

func hasVersion[R any](sp *mvcc.Space[R], name string, after, upTo uint64, p *stepper) bool {
	k := back(sp, sp.Get(name), upTo, p)
	return k != nil && k.Seq() > after
}
