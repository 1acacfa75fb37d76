package state

import (
	"bytes"
	"errors"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ExcerptQuery asks for the past of one name.
type ExcerptQuery struct {
	Name string
	Node bool
	// Seq is the sequence number at which the item is read.
	Seq uint64
	// HistoryBytes is about how much memory the changes up to Seq may take. With 0, the history begins at Seq.
	HistoryBytes int
}

// Excerpt builds a state of the past that has only one name. It begins at the present version, and takes back one
// Delta after the other.
//
// The result is for Browser.Past. It answers Item at the Seq of the query, and Changes up to there, as the present
// state would if it had forgotten nothing. Of later versions it has only those that decide about permissions, without
// their data. It lacks the versions that a znode got for its children, and it cannot find revisions or commands.
type Excerpt interface {
	// Add takes back the next older change of the name. It returns false if no more are needed.
	Add(d Delta) (more bool)
	// View returns the state. The error is ErrDelta.
	View() (View, error)
}

// ErrDelta says that deltas are damaged, or do not lead to the present version.
var ErrDelta = errors.New("the changes do not fit together")

// excerptNotes has what the machine of an Excerpt cannot tell from its versions.
type excerptNotes struct {
	floor    uint64            // see Browser.LastForgotten
	commands map[uint64]uint64 // the first change of the command, by change
}

// NewExcerpt begins an Excerpt. It must get all deltas of the name from the change newest back to floor, where its
// history begins. The view must be readable at newest. The result is nil for a moment within a copy of a source.
func NewExcerpt(v View, q ExcerptQuery, floor, newest uint64) Excerpt {
	inCopy := func(s copySpan) bool { return s.from < q.Seq && q.Seq < s.to }
	if v.isIncomplete(q.Node) || slices.ContainsFunc(v.m.copiesOf(q.Node).later, inCopy) {
		return nil
	}
	m := newMachine(0)
	m.seq, m.revision, m.clock = v.seq, v.revision, v.m.clock
	m.excerpt = &excerptNotes{floor: floor, commands: map[uint64]uint64{}}
	if q.HistoryBytes == 0 {
		m.excerpt.floor = max(floor, q.Seq)
	}
	if q.Node {
		return (&excerpt[znode]{m: m, query: q, codec: treeDeltas(m)}).begin(treeDeltas(v.m), newest)
	}
	return (&excerpt[value]{m: m, query: q, codec: plainDeltas(m)}).begin(plainDeltas(v.m), newest)
}

// excerpt implements Excerpt for one space. A version with the Seq 0 stands for none.
type excerpt[R any] struct {
	m     *Machine
	query ExcerptQuery
	codec *deltaCodec[R]
	d     decoder

	// current is the version that the next delta takes back. Its data are in buffer, because deltas are reused.
	current, previous mvcc.Loaded[R]
	buffer            []byte

	// later has the newest version of the name, and then the two between which the last life has ended.
	later [3]mvcc.Loaded[R]
	// kept has the versions up to the Seq of the query, newest first.
	kept      []mvcc.Loaded[R]
	keptBytes int
}

// keptVersionBytes is about what a version of an excerpt takes without its data.
const keptVersionBytes = 512

// begin copies the version at a sequence number from the present state.
func (x *excerpt[R]) begin(present *deltaCodec[R], seq uint64) Excerpt {
	if k, _ := present.space.AtOrTombstone(present.space.Get(x.query.Name), seq); k.Live() != nil {
		var e encoder
		present.writeVersion(&e, k, &present.none)
		x.codec.readVersion(&decoder{b: e.b}, &x.current, &x.codec.none)
	}
	return x
}

// Add implements Excerpt.
func (x *excerpt[R]) Add(delta Delta) (more bool) {
	d, notes := &x.d, x.m.excerpt
	d.b = delta
	d.bytes()
	seq := d.uint()
	command := seq - d.uint()
	if seq <= notes.floor || !x.readVersions(seq) {
		return false
	}
	kind := Created // or removed: a life begins or ends
	if x.previous.Seq > 0 && !x.current.Deleted {
		kind = x.codec.kind(&x.current.Record, &x.previous.Record)
	}
	if x.later[0].Seq == 0 {
		x.later[0] = x.current
	}
	switch {
	case seq > x.query.Seq && kind == Created:
		x.later[1], x.later[2] = x.current, x.previous
	case seq <= x.query.Seq && (kind != unchanged || len(x.kept) == 0):
		notes.commands[seq] = command
		if x.keepCurrent(); x.keptBytes >= x.query.HistoryBytes {
			notes.floor = max(notes.floor, command-1)
		}
	}
	x.current = x.previous
	if data := x.codec.shape.Bytes(&x.current.Record); len(data) > 0 && !mvcc.SameMemory(data, x.buffer) {
		x.buffer = append(x.buffer[:0], data...)
		x.codec.shape.SetBytes(&x.current.Record, x.buffer)
	}
	return true
}

// readVersions reads the rest of the delta of a change, and reports whether it takes back the current version.
func (x *excerpt[R]) readVersions(seq uint64) bool {
	d := &x.d
	flags := d.byte()
	if flags&deltaHasTombstone != 0 && x.current.Seq == 0 {
		x.codec.readVersion(d, &x.current, &x.codec.none)
	}
	if x.previous = (mvcc.Loaded[R]{}); flags&deltaHasPrevious != 0 {
		x.codec.readVersion(d, &x.previous, &x.current.Record)
	}
	if x.current.Seq != seq || x.previous.Seq >= seq || len(d.b) > 0 {
		d.fail()
	}
	return !d.bad
}

func (x *excerpt[R]) keepCurrent() {
	x.kept = append(x.kept, x.current)
	data := bytes.Clone(x.codec.shape.Bytes(&x.current.Record))
	x.codec.shape.SetBytes(&x.kept[len(x.kept)-1].Record, data)
	x.keptBytes += len(data) + keptVersionBytes
}

// View implements Excerpt.
func (x *excerpt[R]) View() (View, error) {
	if x.d.bad || x.current.Seq > x.m.excerpt.floor {
		return View{}, ErrDelta
	}
	if x.current.Seq > 0 {
		x.keepCurrent()
	}
	slices.Reverse(x.kept)
	last := max(x.query.Seq, x.m.excerpt.floor)
	for _, k := range slices.Backward(x.later[:]) {
		if k.Seq > last {
			x.codec.shape.SetBytes(&k.Record, nil)
			x.kept, last = append(x.kept, k), k.Seq
		}
	}
	x.codec.space.Load([]byte(x.query.Name), x.kept)
	x.codec.space.LoadDone(0, 0, 0)
	x.m.publish()
	return x.m.View(), nil
}
