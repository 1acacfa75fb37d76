package state

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Rows are the plain keys of a view with their history, as rows of etcd's database and in its order. They are read
// once, with Next.
//
// Once they are collected, Rows need neither the machine nor its lock. They hold a pointer to each version, and
// versions do not change, whatever is compacted or written later.
type Rows struct {
	pieces   [][]*plainVersion // as collected
	versions []*plainVersion   // what is left of them, in order
	revision int64             // of the view
	last     int64             // that of the row before
	sub      int64             // position of the last row among the changes of its revision
}

// NewRows collects the rows of a view. It lets the machine run between steps, so the history of the view must be kept
// (see the replica's ReadHistory).
//
// The rows are those that etcd's compaction leaves (server/storage/mvcc/key_index.go, compact): for each key the
// version that was in force at the compacted revision, and all changes after it. A deletion at that very revision is
// left too, because a watch may begin there.
func NewRows(v View) *Rows {
	r := &Rows{revision: v.revision}
	plain, floor := plainOf(v.m), v.m.compacted
	at := plain.SeqAt(plain.Floor())
	from := at
	plain.Changes(plain.Floor(), func(first *plainVersion) bool {
		from = min(from, first.Seq()-1)
		return false
	})
	if p := v.stepper(); floor > 0 {
		scan(plain, span{}, at, &p, func(kv *plainVersion) bool {
			r.add(kv)
			return true
		})
	}
	eachChange(v, plain, from, v.seq, func(kv *plainVersion) int {
		if kv.Rev > floor || kv.Deleted() && getAt(plain, kv.Key(), at) == nil {
			r.add(kv)
		}
		return 0
	})
	return r
}

// pieceRows is how many versions are collected in one piece. One long list would be copied as it grows, under the lock.
const pieceRows = 4096

func (r *Rows) add(v *plainVersion) {
	n := len(r.pieces) - 1
	if n < 0 || len(r.pieces[n]) == pieceRows {
		r.pieces = append(r.pieces, make([]*plainVersion, 0, pieceRows))
		n++
	}
	r.pieces[n] = append(r.pieces[n], v)
}

// sort puts the collected versions in order, unless that was done.
func (r *Rows) sort() {
	if r.pieces == nil {
		return
	}
	r.versions, r.pieces = slices.Concat(r.pieces...), nil
	slices.SortFunc(r.versions, func(a, b *plainVersion) int { return cmp.Compare(a.Seq(), b.Seq()) })
}

// rowBytes is about what a row takes in a database in addition to its key and value.
const rowBytes = 96

// Bytes returns about how large a database with the remaining rows is.
func (r *Rows) Bytes() (sum int64) {
	r.sort()
	for _, v := range r.versions {
		sum += int64(len(v.Key()) + v.Record.data.Len() + rowBytes)
	}
	return sum
}

// Next returns the next row; false after the last. The slices belong to the caller.
//
// If the newest revision changed only znodes, the last row deletes the key "" at that revision. No etcd has such a key.
// Without the row, an etcd with these rows would use revisions that clients have already seen.
func (r *Rows) Next() (key, value []byte, ok bool) {
	r.sort()
	if len(r.versions) == 0 {
		if r.revision <= max(r.last, 1) {
			return nil, nil, false
		}
		r.last = r.revision
		return appendRowKey(nil, r.revision, 0, true), nil, true
	}
	v := r.versions[0]
	r.versions = r.versions[1:]
	r.sub++
	if v.Rev != r.last {
		r.last, r.sub = v.Rev, 0
	}
	row, n := appendRow(make([]byte, 0, len(v.Key())+v.Record.data.Len()+rowBytes), v, r.sub)
	return row[:n:n], row[n:], true
}

// appendRow appends a version as a row of etcd's table of keys. The first n bytes are the key of the row. The others
// are its value, an encoded mvccpb.KeyValue.
func appendRow(b []byte, v *plainVersion, sub int64) (row []byte, n int) {
	from := len(b)
	b = appendRowKey(b, v.Rev, sub, v.Deleted())
	n = len(b) - from
	b = append(appendLength(b, 1, len(v.Key())), v.Key()...)
	if !v.Deleted() {
		b = appendNumber(b, 2, v.Record.create)
		b = appendNumber(b, 3, v.Rev)
		b = appendNumber(b, 4, v.Record.version)
		b = v.Record.data.AppendTo(appendLength(b, 5, v.Record.data.Len()))
		b = appendNumber(b, 6, v.Record.lease)
	}
	return b, n
}

// appendRowKey appends the key of a row: the revision, the position of the change in its transaction, and a mark if it
// is a deletion (server/storage/mvcc/revision.go).
func appendRowKey(b []byte, rev, sub int64, deleted bool) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(rev))
	b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
	if deleted {
		b = append(b, 't')
	}
	return b
}

// appendLength begins, and appendNumber appends, a field of a protobuf message; what is empty or 0 is left out.
func appendLength(b []byte, field byte, n int) []byte {
	if n == 0 {
		return b
	}
	return binary.AppendUvarint(append(b, field<<3|2), uint64(n))
}

func appendNumber(b []byte, field byte, x int64) []byte {
	if x == 0 {
		return b
	}
	return binary.AppendUvarint(append(b, field<<3), uint64(x))
}
