package mvcc

import (
	"sort"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Tombstones are tombstones for many keys, made before the keys are deleted. Link then has the effect of Delete for
// each key, but is much faster.
//
// # Idea
//
// Delete waits for memory several times: for the key, its slot in the table, its place in heads, its leaf, and the
// allocator. Here that work has three parts, and other writes wait only for the second one:
//
//   - A reader allocates the tombstones, and computes their sizes.
//   - Link gives them their revision and sequence numbers, and changes the log and the index. It goes through
//     tombstones, log and index sequentially, which is fast.
//   - Settle changes the table and heads later, because they are not in the order of keys. Until then a linked
//     tombstone is unsettled: the table and heads still have its predecessor. So each look-up also checks the
//     Tombstones for a newer version.
//
// # Invariants
//
//   - The tombstones are in the order of their keys, and are linked in that order. Some may be left out.
//   - A tombstone is linked at most once, and only while its predecessor is the newest version of its key.
//   - A key does not change in any other way while its tombstone is unsettled. The tombstone is settled first.
//   - All unsettled tombstones of a space belong to the same Tombstones.
//
// # Why not simpler
//
// If Link also changes the table and heads, it takes 170 ms for a million keys, even with parallel reads from memory.
type Tombstones[R any] struct {
	space    *Space[R]
	maker    maker[R]
	list     []tombstone[R]
	byNumber map[keyNumber]uint32 // positions in list
	chunks   []*chunk[R]          // for the log
	// All unsettled tombstones are at the positions from settled up to, not including, linked.
	settled, linked int
}

// tombstone is a version that lacks only its sequence number, revision and author.
type tombstone[R any] struct {
	version   *Version[R]
	size      int64 // of its predecessor
	amount    int64 // see sums.amount
	number    keyNumber
	listed    bool // Link adds it to the skip list of its key
	unsettled bool
}

// NewTombstones returns an empty list with memory for n tombstones. Like Add, it reads nothing that the writer changes.
// So both may run during any method of the space.
func NewTombstones[R any](s *Space[R], n int) *Tombstones[R] {
	t := &Tombstones[R]{
		space: s, maker: maker[R]{shape: s.maker.shape}, list: make([]tombstone[R], 0, n), byNumber: make(map[keyNumber]uint32, n),
	}
	for range n / chunkEntries {
		c := new(chunk[R])
		clear(c.entries[:]) // The system provides memory only when it is written.
		t.chunks = append(t.chunks, c)
	}
	return t
}

// Add makes a tombstone with the zero record for each of some live versions. Their keys must be in order, and above
// those of earlier calls. It is fastest with a few dozen versions at a time.
func (t *Tombstones[R]) Add(live []*Version[R]) {
	from, size := len(t.list), t.space.sums.size
	for _, old := range live { // These reads do not wait for each other.
		t.list = append(t.list, tombstone[R]{number: old.number})
	}
	for i, old := range live {
		d := &t.list[from+i]
		d.version = t.maker.version(old.key, old, *new(R))
		d.version.setStamp(0, 0, true)
		d.size, d.listed = size(old.key, &old.Record), d.version.ordinal() == 0
		d.amount = d.size + size(old.key, &d.version.Record)
	}
	for i := from; i < len(t.list); i++ {
		t.byNumber[t.list[i].number] = uint32(i)
	}
}

// Len returns the number of tombstones.
func (t *Tombstones[R]) Len() int { return len(t.list) }

// At returns tombstone i. Until it is linked, only its key and its predecessor are valid.
func (t *Tombstones[R]) At(i int) *Version[R] { return t.list[i].version }

// Search returns the position of the first tombstone whose key is not below key, and whether it has that key.
func (t *Tombstones[R]) Search(key string) (i int, found bool) {
	i = sort.Search(len(t.list), func(i int) bool { return t.list[i].version.key >= key })
	return i, i < len(t.list) && t.list[i].version.key == key
}

// Link changes the space as Delete and SetAuthor would, for the tombstones from position from up to, not including, to.
// The first one gets seq, and each further one the next number. None is marked as its command's first change.
func (t *Tombstones[R]) Link(from, to int, seq uint64, rev int64, author uint32) {
	s, run := t.space, t.list[from:to]
	invariant.Assert(t.linked <= from && from < to, "tombstones are linked in order")
	invariant.Assert(seq > s.seq && rev >= s.rev && rev >= s.floor, "versions are written in order and above the floor")
	s.changing = true
	if other := s.keys.unsettled; other != nil && other != t {
		Settle(s, other.Len())
	}
	s.keys.unsettled, t.linked = t, to
	for done := 0; done < len(run); {
		if s.log.full() {
			s.log.extend(t.takeChunk(), s.sums.freeable)
		}
		slots := s.log.pushToggles(len(run) - done)
		t.stamp(run[done:done+len(slots)], slots, seq+uint64(done), rev, author)
		done += len(slots)
	}
	s.sums.liveKeys -= len(run)
	clearLive(&s.keys.index, run)
	s.setNewest(seq+uint64(len(run))-1, rev)
	s.changing = false
}

// takeChunk returns an empty chunk for the log.
func (t *Tombstones[R]) takeChunk() (c *chunk[R]) {
	last := len(t.chunks) - 1
	if last < 0 {
		return new(chunk[R])
	}
	c, t.chunks[last], t.chunks = t.chunks[last], nil, t.chunks[:last]
	return c
}

// stamp completes tombstones, stores them in slots of the log, and adds them to the sums of bytes. Most of the time of
// Link is spent in its loop.
func (t *Tombstones[R]) stamp(run []tombstone[R], slots []*Version[R], seq uint64, rev int64, author uint32) {
	var size, amount int64
	for i := range run {
		d := &run[i]
		v := d.version
		v.stamp, v.Rev, v.by = v.stamp|(seq+uint64(i))<<seqShift, rev, author<<1
		slots[i], d.unsettled = v, true
		size, amount = size+d.size, amount+d.amount
		if d.listed {
			t.space.keys.skipLists.add(v)
		}
	}
	t.space.sums.live -= size
	t.space.sums.freeable += amount
}

// unsettledOf returns the unsettled tombstone of a key, or nil.
func (t *Tombstones[R]) unsettledOf(n keyNumber) *tombstone[R] {
	if i, ok := t.byNumber[n]; ok && t.list[i].unsettled {
		return &t.list[i]
	}
	return nil
}

// newest takes a version from the table or heads, and returns the newest version of its key. v can be nil.
func (t *Tombstones[R]) newest(v *Version[R]) *Version[R] {
	if v == nil {
		return nil
	}
	if d := t.unsettledOf(v.number); d != nil {
		return d.version
	}
	return v
}

// settle puts a tombstone into the table and heads, if it is unsettled. d can be nil.
func (t *Tombstones[R]) settle(d *tombstone[R]) {
	if d != nil && d.unsettled {
		t.space.keys.table.replace(d.version.prev, d.version)
		t.space.keys.heads.set(d.version)
		d.unsettled = false
	}
}

// Settle puts up to n unsettled tombstones into the table and heads, and returns whether there are more. It counts as a
// change of the space, but no result depends on it.
func Settle[R any](s *Space[R], n int) (more bool) {
	t := s.keys.unsettled
	if t == nil {
		return false
	}
	for ; n > 0 && t.settled < t.linked; n-- {
		t.settle(&t.list[t.settled])
		t.settled++
	}
	if t.settled == t.linked {
		s.keys.unsettled = nil
	}
	return s.keys.unsettled != nil
}
