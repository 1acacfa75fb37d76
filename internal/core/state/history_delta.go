package state

import (
	"cmp"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Delta is an encoded change that leads from a version back to the one before. With the deltas of a name, its present
// version gives all earlier ones: see Excerpt.
//
//	name, sequence number, distance to the first change of its command, flags, [tombstone], [previous version]
//
// The previous version is there if it is no tombstone. It leaves out the data and the ACL if they have not changed.
type Delta []byte

// The flags of a Delta.
const (
	deltaHasTombstone = 1 << iota
	deltaHasPrevious
)

// Name returns the key or path. It is a part of the Delta.
func (d Delta) Name() []byte { return (&decoder{b: d}).bytes() }

// DeltaCursor reads the changes of the znodes, or of the plain keys, as deltas.
type DeltaCursor struct {
	Node bool
	// Seq is up to where it has read. The machine must keep all later versions, of both spaces.
	Seq uint64
	// HistoryEnd is that of the machine when the cursor began.
	HistoryEnd uint64

	// last is the last change that it has read, and command the first change of the same command.
	last, command uint64
	enc           encoder
}

// FirstDelta returns a cursor at the beginning of the history in memory.
func (v View) FirstDelta(node bool) DeltaCursor {
	return DeltaCursor{Node: node, Seq: v.m.floorSeq(node), HistoryEnd: v.m.historyEnd}
}

// Continues reports whether a view has all changes after the cursor, and no Forget among them.
func (c *DeltaCursor) Continues(v View) bool {
	canRead := c.Node && treeOf(v.m).CanRead(c.Seq) || !c.Node && plainOf(v.m).CanRead(c.Seq)
	return canRead && c.Seq <= v.seq && c.HistoryEnd == v.m.historyEnd
}

// Step calls fn with the next deltas, as many as fit one step of a reader. The Delta is reused. Continues must hold.
func (c *DeltaCursor) Step(v View, fn func(Delta)) {
	if c.Node {
		stepDeltas(c, &v, treeDeltas(v.m), plainOf(v.m), fn)
	} else {
		stepDeltas(c, &v, plainDeltas(v.m), treeOf(v.m), fn)
	}
}

func stepDeltas[R, Other any](c *DeltaCursor, v *View, f *deltaCodec[R], other *mvcc.Space[Other], fn func(Delta)) {
	p, end := v.stepper(), v.seq
	f.space.ChangesAfter(c.Seq, func(k *mvcc.Version[R]) bool {
		if k.Seq() > v.seq {
			return false
		}
		c.last, c.command = k.Seq(), commandOf(c, v, k, other)
		c.enc.b = c.enc.b[:0]
		f.writeDelta(&c.enc, k, c.command)
		fn(c.enc.b)
		if p.count(len(c.enc.b)); p.due() {
			end = k.Seq()
		}
		return !p.due()
	})
	c.Seq = end
}

// commandOf returns the first change of the command of the next version. If that is forgotten, it is the version's own.
func commandOf[R, Other any](c *DeltaCursor, v *View, k *mvcc.Version[R], other *mvcc.Space[Other]) uint64 {
	at, isFirst := k.Seq(), k.First()
	if !isFirst && at != c.last+1 {
		mvcc.ChangesBack(other, at-1, func(between *mvcc.Version[Other]) bool {
			if between.Seq() != at-1 {
				return false
			}
			at, isFirst = at-1, between.First()
			return !isFirst
		})
	}
	switch {
	case isFirst:
		return at
	case at == c.last+1 && c.command > 0 && v.m.hasAuthor(at):
		return c.command
	}
	return cmp.Or(v.firstOfCommand(k.Seq(), &stepper{}), k.Seq())
}

// deltaCodec writes and reads the versions of one space of a machine.
type deltaCodec[R any] struct {
	space   *mvcc.Space[R]
	authors *authors
	none    R // shares nothing with any record

	shape mvcc.Shape[R]
	bits  func(r, other *R) byte
	write func(*encoder, *R, byte)
	read  func(d *decoder, r *R, bits byte, other *R)
	// kind says how a live version differs from the live one before. Created means that it is another item.
	kind func(r, before *R) ChangeKind
}

func plainDeltas(m *Machine) *deltaCodec[value] {
	return &deltaCodec[value]{
		space: plainOf(m), authors: &m.authors, shape: plainShape(), bits: plainBits, write: (*encoder).value, read: (*decoder).value,
		kind: func(_, _ *value) ChangeKind { return Written },
	}
}

func treeDeltas(m *Machine) *deltaCodec[znode] {
	return &deltaCodec[znode]{
		space: treeOf(m), authors: &m.authors, shape: treeShape(), bits: treeBits, write: (*encoder).node,
		read: func(d *decoder, z *znode, bits byte, other *znode) { d.node(z, bits, other, &m.acls) },
		kind: func(z, before *znode) ChangeKind {
			if z.czxid != before.czxid {
				return Created
			}
			return z.changeSince(before)
		},
	}
}

func (f *deltaCodec[R]) writeDelta(e *encoder, k *mvcc.Version[R], command uint64) {
	previous := k.Prev().Live()
	e.string(k.Key())
	e.uint(k.Seq())
	e.uint(k.Seq() - command)
	e.byte(byte(flag(k.Deleted())*deltaHasTombstone | flag(previous != nil)*deltaHasPrevious))
	if k.Deleted() {
		f.writeVersion(e, k, &f.none)
	}
	if previous != nil {
		f.writeVersion(e, previous, &k.Record)
	}
}

// writeVersion appends a version, without what it shares with the next one.
func (f *deltaCodec[R]) writeVersion(e *encoder, k *mvcc.Version[R], next *R) {
	bits := f.bits(&k.Record, next) | byte(flag(k.Deleted())*versionDeleted|flag(k.First())*versionFirst)
	e.byte(bits)
	e.uint(k.Seq())
	e.ints(k.Rev)
	e.string(f.authors.name(k.Author()))
	f.write(e, &k.Record, bits)
}

// readVersion is the reverse of writeVersion. The data are those of next, or a part of the input.
func (f *deltaCodec[R]) readVersion(d *decoder, k *mvcc.Loaded[R], next *R) {
	bits := d.byte()
	*k = mvcc.Loaded[R]{Deleted: bits&versionDeleted != 0, First: bits&versionFirst != 0, Seq: d.uint(), Rev: d.int()}
	author := d.bytes()
	if k.By = f.authors.numbers[string(author)]; k.By == 0 {
		k.By = f.authors.add(string(author))
	}
	f.read(d, &k.Record, bits, next)
}
