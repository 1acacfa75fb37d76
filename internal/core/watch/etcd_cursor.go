package watch

import (
	"errors"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// ErrCompacted says that the next revision of a cursor is below the floor of the history. Changes are lost, and the
// watch ends.
var ErrCompacted = errors.New("watched history was compacted")

// Entry is one change of one key in a change log. V is the log's own type for a version of a key.
type Entry[V any] struct {
	Key string
	// Revision is the revision of the change. Entries of one revision are next to each other.
	Revision int64
	// Seq is the sequence number of the change. It is not 0, and rises from entry to entry.
	Seq uint64
	// Hidden says that the reader must not see this change or does not want it. It still counts for Bounds.Entries. The
	// fields below can be left out.
	Hidden bool
	// Deleted says that the key was deleted. If not, Version is its new version.
	Deleted bool
	Version V
	// Live says that the key existed directly before the change. HasBefore says that its state at that time can still
	// be read. Before is that state.
	Live, HasBefore bool
	Before          V
}

// Log is a view of the change log of one key space.
type Log[V any] interface {
	// Floor returns the lowest revision whose changes can be read.
	Floor() int64
	// Head returns the newest revision that can be read. It is complete.
	Head() int64
	// Changes calls fn for the changes of keys in order, up to the last one of Head, until fn returns false. It begins
	// at the first change that has at least this revision and a sequence number above after. revision must not be below
	// the floor. The next call of fn reuses the Entry.
	Changes(revision int64, after uint64, fn func(*Entry[V]) bool)
}

// Change is an event of an etcd watch, for one key at one revision: a PUT, or a DELETE if Deleted is true.
type Change[V any] struct {
	Key      string
	Revision int64
	// Seq and Deleted identify the change within its key space. For a put, Seq is the sequence number of the last put
	// of this key in the revision. For a deletion, it is that of the first change of this key in the revision.
	Seq     uint64
	Deleted bool
	// Version is the new version. For a deletion it is the zero value.
	Version V
	// HasBefore says that the key existed before the revision, and that its state at that time can still be read.
	// Before is that state, etcd's prev_kv.
	HasBefore bool
	Before    V
}

// Filter drops kinds of changes (rpc.proto, WatchCreateRequest.FilterType).
type Filter uint8

// The filters. They can be combined.
const (
	NoPut    Filter = 1
	NoDelete Filter = 2
)

// Cursor is an etcd watch: a set of keys and the next revision to read.
//
// # Idea
//
// A watch does not need a queue. The log has every change above the floor, in order. So the watch only stores the next
// revision, and reads the log from there. A slow reader costs nothing but history that stays longer. If the floor
// passes it, it gets an error; it never silently misses changes.
//
// # Invariant
//
// Every change of the watched keys below next was returned by a Reader or dropped by the filter.
type Cursor struct {
	span   Span
	filter Filter
	next   int64
}

// NewCursor returns a cursor for the keys of the span that begins at revision next, which can be in the future. It
// keeps the strings of the span.
func NewCursor(s Span, next int64, f Filter) Cursor {
	return Cursor{span: s, filter: f, next: next}
}

// Span returns the watched keys.
func (c *Cursor) Span() Span { return c.span }

// Next returns the first revision that has not been read. All changes below it have been returned.
func (c *Cursor) Next() int64 { return c.next }

// Skip moves the cursor forward to revision next without reading. The caller must know that no watched key has changed
// in between: it has asked Interest about each change, or the watch begins with revision next.
func (c *Cursor) Skip(next int64) { c.next = max(c.next, next) }

// Bounds says when Read stops. Both fields must be at least 1.
type Bounds struct {
	// Changes is the number of changes after which Read stops. Read returns whole revisions, so it can return more.
	// Entries is how many log entries Read may process.
	Changes, Entries int
}

// Reader reads changes for cursors, one cursor after the other. It is separate from Cursor because it has buffers:
// there are many cursors, and few readers.
//
// It returns the net effect of each revision: see Revision.
//
// # Invariant
//
// All changes of one revision are returned together. A revision can be larger than one Read may process. Then
// InRevision is true, and the next Read continues there.
//
// A revision is large if it changes more watched keys than both blockLen and Bounds.Entries. Read stops at its end
// without returning it. TakeLarge then returns it without a copy. If TakeLarge is not called, the next Read copies it.
type Reader[V any] struct {
	open  Revision[V] // the revision that is being read; its number is 0 if there is none
	after uint64
	// next is not 0 while a large revision has been read completely, but not returned. It is the revision after that.
	next int64
}

// InRevision returns whether a revision has been read, in part or completely, but not returned. Then the next Read must
// be for the same cursor and log, or Reset must be called first.
func (r *Reader[V]) InRevision() bool { return r.open.number != 0 }

// Reset drops a revision that has been read but not returned.
func (r *Reader[V]) Reset() {
	r.after, r.next = 0, 0
	r.open.reset()
}

// Read appends the next changes for c to out, in whole revisions until a bound is reached, and moves c forward. When
// c.Next is above the log's Head, there is nothing more to read. A cursor in the future returns nothing and does not
// move. The only error is ErrCompacted.
func (r *Reader[V]) Read(c *Cursor, log Log[V], b Bounds, out []Change[V]) ([]Change[V], error) {
	invariant.Assert(b.Changes > 0 && b.Entries > 0, "a read may take at least one step")
	if c.next < log.Floor() {
		r.Reset()
		return out, ErrCompacted
	}
	if r.next != 0 {
		c.next = r.next
		return r.flush(out), nil
	}
	head := log.Head()
	if c.next > head {
		return out, nil
	}
	full, seen, stopped := len(out)+b.Changes, 0, false
	log.Changes(c.next, r.after, func(e *Entry[V]) bool {
		if e.Revision != r.open.number {
			if stopped = r.deferLarge(b, e.Revision); stopped {
				return false
			}
			out = r.flush(out)
			c.next = e.Revision
			if seen >= b.Entries || len(out) >= full {
				stopped = true
				return false
			}
			r.open.number, r.open.filter = e.Revision, c.filter
		}
		if seen == b.Entries {
			stopped = true
			return false
		}
		seen++
		r.after = e.Seq
		if !e.Hidden && c.span.Contains(e.Key) {
			r.open.add(e)
		}
		return true
	})
	if !stopped && !r.deferLarge(b, head+1) {
		out = r.flush(out)
		c.next = head + 1
	}
	return out, nil
}

// deferLarge is called when a revision has been read completely. If the revision is large, deferLarge leaves it to
// TakeLarge and returns true. next is the revision after it.
func (r *Reader[V]) deferLarge(b Bounds, next int64) bool {
	if r.open.net.len > max(blockLen, b.Entries) {
		r.next = next
	}
	return r.next != 0
}

// HasLarge returns whether the last Read has stopped at the end of a large revision.
func (r *Reader[V]) HasLarge() bool { return r.next != 0 }

// TakeLarge returns the large revision, and moves c past it. HasLarge must be true. TakeLarge does not use the log.
func (r *Reader[V]) TakeLarge(c *Cursor) *Revision[V] {
	invariant.Assert(r.HasLarge(), "a revision is taken when it has been read completely")
	large := r.open
	c.next, *r = r.next, Reader[V]{}
	return &large
}

// flush appends the changes of the open revision, which has been read completely.
func (r *Reader[V]) flush(out []Change[V]) []Change[V] {
	for change := range r.open.Changes {
		out = append(out, change)
	}
	r.Reset()
	return out
}
