package watch

import (
	"errors"
	"slices"

	"github.com/okapi-kv/okapi/internal/invariant"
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
// Every change of the watched keys below next was returned by Reader.Read or dropped by the filter.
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
// A command can change a key several times at one revision, for example in a ZooKeeper multi. But etcd's clients can
// rely on at most one version of a key in each revision. So a Reader returns the net effect:
//
//   - Of several puts it returns the last one.
//   - It does not return a key that was created and deleted again.
//   - If a key was deleted and created again, it returns a DELETE and a PUT, because the key's version starts at 1
//     again.
//
// # Invariant
//
// All changes of one revision are returned by one Read, in the order in which the command first changed their keys. A
// revision can be larger than one Read may process. Then InRevision is true, and the next Read continues there. A
// caller that locks the log for Read can call BetweenReads without the lock. BetweenReads may then return the changes
// instead of Read.
type Reader[V any] struct {
	revision int64 // the revision that is being read; 0 if there is none
	after    uint64
	// next is not 0 while a large revision has been read completely, but not returned. It is the revision after that.
	next    int64
	touched map[string]int // key to its index in net, for the revision that is being read; the map is reused
	net     []netChange[V]
}

// keptScratch is the size of a revision, in changes, up to which a reader keeps its buffers.
const keptScratch = 1024

// netChange is the net effect of one revision on one key.
type netChange[V any] struct {
	key             string
	first, last     uint64 // sequence numbers of the first and last change
	live, hasBefore bool   // before the revision
	deleted         bool   // deleted at some point in the revision, after it had existed before the revision
	gone            bool   // at the end of the revision
	before, version V
}

// InRevision returns whether the last Read ended within a revision. Then the next Read must be for the same cursor and
// log, or Reset must be called first.
func (r *Reader[V]) InRevision() bool { return r.revision != 0 }

// Reset drops a revision that has been read in part.
func (r *Reader[V]) Reset() {
	r.revision, r.after, r.next = 0, 0, 0
	if len(r.net) > keptScratch {
		r.net, r.touched = nil, nil
		return
	}
	clear(r.net) // an idle reader must not keep versions in memory
	r.net = r.net[:0]
	clear(r.touched)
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
		return r.BetweenReads(c, b, out), nil
	}
	head := log.Head()
	if c.next > head {
		return out, nil
	}
	full, seen, stopped := len(out)+b.Changes, 0, false
	log.Changes(c.next, r.after, func(e *Entry[V]) bool {
		if e.Revision != r.revision {
			if stopped = r.deferLarge(b, e.Revision); stopped {
				return false
			}
			out = r.flush(c, out)
			c.next = e.Revision
			if seen >= b.Entries || len(out) >= full {
				stopped = true
				return false
			}
			r.revision = e.Revision
		}
		if seen == b.Entries {
			stopped = true
			return false
		}
		seen++
		r.after = e.Seq
		if !e.Hidden && c.span.Contains(e.Key) {
			r.note(e)
		}
		return true
	})
	if !stopped && !r.deferLarge(b, head+1) {
		out = r.flush(c, out)
		c.next = head + 1
	}
	return out, nil
}

// deferLarge is called when a revision has been read completely. If the revision is large, deferLarge leaves it to
// BetweenReads and returns true. next is the revision after it.
func (r *Reader[V]) deferLarge(b Bounds, next int64) bool {
	if len(r.net) > max(keptScratch, b.Entries) {
		r.next = next
	}
	return r.next != 0
}

// BetweenReads does the slow work for a large revision, and does not use the log. If the revision has been read
// completely, it appends the changes to out and moves c forward. Otherwise it grows the buffer for the next Read. The
// call is optional: without it, Read does this work.
func (r *Reader[V]) BetweenReads(c *Cursor, b Bounds, out []Change[V]) []Change[V] {
	if r.next != 0 {
		c.next = r.next
		return r.flush(c, slices.Grow(out, len(r.net)))
	}
	if len(r.net) >= keptScratch && cap(r.net)-len(r.net) < b.Entries {
		longer := make([]netChange[V], 0, 2*len(r.net)+b.Entries)
		for piece := range slices.Chunk(r.net, keptScratch) { // The runtime cannot interrupt a single long copy.
			longer = append(longer, piece...)
		}
		r.net = longer
	}
	return out
}

// note adds an entry to the net changes of the revision that is being read.
func (r *Reader[V]) note(e *Entry[V]) {
	i, ok := r.seenBefore(e.Key)
	if !ok {
		i = len(r.net)
		n := netChange[V]{key: e.Key, first: e.Seq, live: e.Live, hasBefore: e.HasBefore}
		if e.HasBefore {
			n.before = e.Before
		}
		r.net = append(r.net, n)
	}
	n := &r.net[i]
	n.last, n.gone, n.version = e.Seq, e.Deleted, e.Version
	n.deleted = n.deleted || e.Deleted && n.live
}

// seenBefore returns the index of a key in the net changes. Most revisions have a single change, so the map is filled
// only from the second one on.
func (r *Reader[V]) seenBefore(key string) (int, bool) {
	if len(r.net) == 0 {
		return 0, false
	}
	if r.touched == nil {
		r.touched = map[string]int{}
	}
	for i := len(r.touched); i < len(r.net); i++ {
		r.touched[r.net[i].key] = i
	}
	i, ok := r.touched[key]
	return i, ok
}

// flush appends the net changes of the revision, which has been read completely.
func (r *Reader[V]) flush(c *Cursor, out []Change[V]) []Change[V] {
	for i := range r.net {
		n := &r.net[i]
		if n.deleted && c.filter&NoDelete == 0 {
			change := Change[V]{Key: n.key, Revision: r.revision, Seq: n.first, Deleted: true, HasBefore: n.hasBefore}
			change.Before = n.before
			out = append(out, change)
		}
		if n.gone || c.filter&NoPut != 0 {
			continue
		}
		change := Change[V]{Key: n.key, Revision: r.revision, Seq: n.last, Version: n.version}
		if n.hasBefore && !n.deleted {
			change.HasBefore, change.Before = true, n.before
		}
		out = append(out, change)
	}
	r.Reset()
	return out
}
