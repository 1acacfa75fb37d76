package mvcc

import (
	"math/bits"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// table finds the newest version of a key.
//
// # Idea
//
// The cost of reading one key among millions is the number of memory accesses that must wait for each other. Here there
// are two: the slot, and the version, which leads to everything else. A slot has the whole hash of its key, so a search
// reads no other key, and a growing table does not read its keys again.
//
// The first bits of the hash choose a segment, which is a small table with linear probing. The last bits choose the
// slot where the search begins. A full segment is split by one more bit of the hash. So growing never takes more than a
// few microseconds at a time. This is extendible hashing: until a segment is split, several entries of the directory
// can refer to it. Two halves that are nearly empty are merged again, so removed keys leave little memory behind.
//
// # Invariants
//
//   - The directory has 1 << (64 - shift) entries. Entry i refers to the segment of the hashes that begin with the bits
//     of i.
//   - A segment of depth d has the hashes that share its first d bits. Its entries in the directory are next to each
//     other.
//   - There is no empty slot between the one where the search for a key begins and the one that has the key.
//   - A key has at most one slot, which refers to its newest version.
//
// # Why not simpler
//
// Before, this was a map from string to pointer. Its slots have no hash, so it must read the key from elsewhere in
// memory before it knows anything else. The version is then one more access away. docs/adr/0005 has the measurement.
type table[R any] struct {
	seed      [2]uint64 // see hash
	shift     uint8
	directory []*segment[R]
}

const (
	// segmentSlots is the number of slots in a segment, a power of two. They take 16 KiB.
	segmentSlots = 1024
	// segmentFull is how many slots may be in use. With three quarters in use, a search for a missing key reads 8 slots
	// on average, which are in one or two cache lines.
	segmentFull = segmentSlots * 3 / 4
	// segmentMergeMax is the maximum number of keys in each of two halves that are merged. The merged segment still has
	// space for twice as many more.
	segmentMergeMax = segmentFull / 6
)

type segment[R any] struct {
	depth uint8 // how many bits its hashes share
	keys  int
	slots [segmentSlots]slot[R]
}

// slot is empty if it has no version.
type slot[R any] struct {
	hash   uint64
	newest arena.Borrowed[Version[R]]
}

// newTable returns an empty table. Clients that choose keys should not know the seed: see hash.
func newTable[R any](seed uint64) table[R] {
	return table[R]{seed: [2]uint64{seed, mix(seed^mixA, mixB)}, shift: 64, directory: []*segment[R]{{}}}
}

// get returns the newest version of a key, or nil if there is none.
func (t *table[R]) get(key string) *Version[R] {
	h := t.hash(key)
	s := t.directory[h>>t.shift]
	for i := h; ; i++ {
		c := &s.slots[i%segmentSlots]
		if c.newest.Nil() {
			return nil
		}
		if c.hash == h {
			if v := c.newest.Pointer(); v.key == key {
				return v
			}
		}
	}
}

// prefetchBatch is how many searches run side by side. It is more than the number of memory reads that a processor has
// in flight.
const prefetchBatch = 64

// prefetch reads the memory that get will read for these keys: first all slots, then all versions. It returns how many
// keys it found in the first slot of their search, which is most of the existing ones.
func (t *table[R]) prefetch(keys []string) (seen int) {
	for batch := range slices.Chunk(keys, prefetchBatch) {
		var newest [prefetchBatch]*Version[R]
		for i, key := range batch {
			h := t.hash(key)
			if c := &t.directory[h>>t.shift].slots[h%segmentSlots]; c.hash == h {
				newest[i] = c.newest.Pointer()
			}
		}
		for i, key := range batch {
			if v := newest[i]; v != nil && len(v.key) == len(key) {
				seen++
			}
		}
	}
	return seen
}

// add adds the first version of a key that is not there yet.
func (t *table[R]) add(v *Version[R]) {
	h := t.hash(v.key)
	s := t.directory[h>>t.shift]
	for s.keys == segmentFull {
		t.split(s, h)
		s = t.directory[h>>t.shift]
	}
	s.add(slot[R]{h, arena.Borrow(v)})
}

// replace replaces one version of a key by another.
func (t *table[R]) replace(old, v *Version[R]) {
	h := t.hash(old.key)
	s := t.directory[h>>t.shift]
	s.slots[s.find(h, old)].newest = arena.Borrow(v)
}

// remove removes the key whose newest version is v.
func (t *table[R]) remove(v *Version[R]) {
	h := t.hash(v.key)
	s := t.directory[h>>t.shift]
	s.remove(s.find(h, v))
	if s.keys <= segmentMergeMax && s.depth > 0 {
		t.merge(s, h)
	}
}

// merge merges a segment with its other half, if that has as few keys and is not split further. h is a hash that
// belongs to the segment.
func (t *table[R]) merge(s *segment[R], h uint64) {
	entries := 1 << (64 - t.shift - s.depth)
	first := int(h>>t.shift) &^ (entries - 1)
	other := t.directory[first^entries]
	if other.depth != s.depth || other.keys > segmentMergeMax {
		return
	}
	whole := &segment[R]{depth: s.depth - 1}
	for _, half := range [2]*segment[R]{s, other} {
		for _, c := range half.slots {
			if !c.newest.Nil() {
				whole.add(c)
			}
		}
	}
	first &^= entries
	for i := range 2 * entries {
		t.directory[first+i] = whole
	}
}

// split divides a full segment by the next bit of the hashes. h is a hash that belongs to the segment.
func (t *table[R]) split(s *segment[R], h uint64) {
	invariant.Assert(s.depth < 48, "so many keys have hashes with the same beginning only if somebody knows the seed")
	if s.depth == 64-t.shift {
		t.double()
	}
	low, high := &segment[R]{depth: s.depth + 1}, &segment[R]{depth: s.depth + 1}
	bit := uint64(1) << (63 - s.depth)
	for _, c := range s.slots {
		switch {
		case c.newest.Nil():
		case c.hash&bit == 0:
			low.add(c)
		default:
			high.add(c)
		}
	}
	// All directory entries that begin with the bits of the segment refer to it. Half of them now belong to low, the
	// others to high.
	entries := 1 << (64 - t.shift - s.depth)
	first := int(h>>t.shift) &^ (entries - 1)
	for i := range entries / 2 {
		t.directory[first+i], t.directory[first+entries/2+i] = low, high
	}
}

// double doubles the length of the directory.
func (t *table[R]) double() {
	longer := make([]*segment[R], 2*len(t.directory))
	for i, s := range t.directory {
		longer[2*i], longer[2*i+1] = s, s
	}
	t.directory = longer
	t.shift--
}

// add stores a slot. The segment must have space for it.
func (s *segment[R]) add(c slot[R]) {
	i := c.hash
	for !s.slots[i%segmentSlots].newest.Nil() {
		i++
	}
	s.slots[i%segmentSlots] = c
	s.keys++
}

// find returns the index of the slot that has v, which must be there.
func (s *segment[R]) find(h uint64, v *Version[R]) uint64 {
	wanted := arena.Borrow(v)
	for i := h; ; i++ {
		newest := s.slots[i%segmentSlots].newest
		if newest == wanted {
			return i % segmentSlots
		}
		invariant.Assert(!newest.Nil(), "a version that is replaced or removed is the newest of its key")
	}
}

// remove empties slot i. Then it moves up the later slots whose search begins at or before the empty one. Otherwise
// searches would end too early.
func (s *segment[R]) remove(i uint64) {
	s.keys--
	for j := i + 1; ; j++ {
		c := s.slots[j%segmentSlots]
		if c.newest.Nil() {
			s.slots[i%segmentSlots] = slot[R]{}
			return
		}
		if (j-c.hash)%segmentSlots >= (j-i)%segmentSlots {
			s.slots[i%segmentSlots] = c
			i = j
		}
	}
}

// Odd constants with about half of their bits set. They were drawn at random once.
const (
	mixA uint64 = 0xa3c59ac2f1d4b60b
	mixB uint64 = 0x6ed19b4c8f35a7e3
)

// hash returns the hash of a key: it combines 128-bit products of 8-byte words. Without the seed, an attacker cannot
// choose keys that collide and slow the table down.
//
// Both factors of each product depend on the seed. Otherwise a word that makes its factor 0, or all ones, would give
// the same result for any other word.
//
// The hash is not part of the replicated state, and the order of hashes has no visible effect.
func (t *table[R]) hash(key string) uint64 {
	h := t.seed[0] ^ uint64(len(key))
	i := 0
	for ; i+16 < len(key); i += 16 {
		h = mix(word(key[i:i+8])^h, word(key[i+8:i+16])^t.seed[1])
	}
	var a, b uint64
	switch rest := key[i:]; {
	case len(rest) >= 8: // the two words overlap
		a, b = word(rest[:8]), word(rest[len(rest)-8:])
	default:
		for j := range len(rest) {
			a = a<<8 | uint64(rest[j])
		}
	}
	return mix(mix(a^h, b^t.seed[1])^t.seed[0], mixB)
}

func mix(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// word reads eight bytes as a little-endian number.
func word(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}
