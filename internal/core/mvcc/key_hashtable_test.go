package mvcc

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// checkTable checks the invariants of a table and returns how many keys it holds.
func checkTable(t fataler, x *table[string]) (keys int) {
	if len(x.directory) != 1<<(64-x.shift) {
		t.Fatalf("directory of %d, shift %d", len(x.directory), x.shift)
	}
	for i := 0; i < len(x.directory); {
		s := x.directory[i]
		places := 1 << (64 - x.shift - s.depth)
		for j := range places {
			if x.directory[i+j] != s {
				t.Fatalf("segment of depth %d at %d is not at %d", s.depth, i, i+j)
			}
		}
		keys += checkSegment(t, x, s, uint64(i)>>(64-x.shift-s.depth))
		i += places
	}
	return keys
}

// checkSegment checks a segment of the hashes that begin with prefix.
func checkSegment(t fataler, x *table[string], s *segment[string], prefix uint64) int {
	n := 0
	for i, c := range s.slots {
		if c.newest.Nil() {
			continue
		}
		n++
		if c.hash != x.hash(c.newest.Pointer().key) || c.hash>>(64-s.depth) != prefix && s.depth > 0 {
			t.Fatalf("%q with hash %x stands in the segment of depth %d of %x", c.newest.Pointer().key, c.hash, s.depth, prefix)
		}
		for j := c.hash; j%segmentSlots != uint64(i); j++ {
			if s.slots[j%segmentSlots].newest.Nil() {
				t.Fatalf("the search for %q ends at %d, it stands at %d", c.newest.Pointer().key, j%segmentSlots, i)
			}
		}
	}
	if n != s.keys || n > segmentFull {
		t.Fatalf("segment counts %d keys, has %d", s.keys, n)
	}
	return n
}

// TestTableModel adds, replaces and removes runs of keys and compares with a map.
func TestTableModel(t *testing.T) {
	proptest.Slice(t, 40)
	proptest.Check(t, func(t *rapid.T) {
		x := newTable[string](rapid.Uint64().Draw(t, "seed"))
		model := map[string]*Version[string]{}
		shape := keyShapes[rapid.SampledFrom([]string{"digits", "paths", "deep", "zeros", "two bytes", "nested"}).Draw(t, "shape")]
		number := rapid.IntRange(0, effort.Pick(1000, 9000)) // the small numbers also fill a segment and split it
		each := func(t *rapid.T, fn func(key string)) {
			from, step := number.Draw(t, "from"), rapid.SampledFrom([]int{1, effort.Pick(2, 7)}).Draw(t, "step")
			for i := range rapid.IntRange(1, effort.Pick(800, 3000)).Draw(t, "length") {
				fn(shape(from + i*step))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				each(t, func(key string) {
					v := &Version[string]{key: key}
					if old := x.get(key); old != nil {
						x.replace(old, v)
					} else {
						x.add(v)
					}
					model[key] = v
				})
			},
			"remove": func(t *rapid.T) {
				each(t, func(key string) {
					if v := x.get(key); v != nil {
						x.remove(v)
						delete(model, key)
					}
				})
			},
			"": func(t *rapid.T) {
				if n := checkTable(t, &x); n != len(model) {
					t.Fatalf("%d keys, want %d", n, len(model))
				}
				for key, v := range model {
					if x.get(key) != v || x.get(key+"\x00") != model[key+"\x00"] {
						t.Fatalf("%q is %p, want %p", key, x.get(key), v)
					}
				}
			},
		})
	})
}

// TestPrefetch counts how many keys prefetch finds in a table that is as full as possible. It must reach most keys.
func TestPrefetch(t *testing.T) {
	const n = 3 * prefetchBatch / 2 // more than one batch, and no whole number of batches
	x := newTable[string](1)
	versions := make([]Version[string], 100*n)
	defer runtime.KeepAlive(versions) // the table does not keep them alive
	there, missing := make([]string, n), make([]string, n)
	for i := range versions {
		versions[i].key = fmt.Sprint("key", i)
		x.add(&versions[i])
	}
	for i := range n {
		there[i], missing[i] = versions[i].key, fmt.Sprint("none", i)
	}
	if seen := x.prefetch(there); seen < n/2 || seen > n {
		t.Errorf("saw %d of %d keys", seen, n)
	}
	if seen := x.prefetch(missing); seen != 0 {
		t.Errorf("saw %d keys that are not there", seen)
	}
}

// TestHashSpreads checks that a small difference changes half of the bits of a hash: one byte anywhere in the key, its
// length, or the seed.
func TestHashSpreads(t *testing.T) {
	for length := range 70 {
		key := make([]byte, length)
		for i := range key {
			key[i] = byte('a' + i%26)
		}
		one, two := newTable[string](1), newTable[string](2)
		pairs := [][2]uint64{
			{one.hash(string(key)), two.hash(string(key))},
			{one.hash(string(key)), one.hash(string(key) + "\x00")},
			{one.hash(string(key)), one.hash("\x00" + string(key))},
		}
		for i := range key {
			other := []byte(string(key))
			other[i] ^= 1
			pairs = append(pairs, [2]uint64{one.hash(string(key)), one.hash(string(other))})
		}
		for i, p := range pairs {
			if n := bits.OnesCount64(p[0] ^ p[1]); n < 10 || n > 54 {
				t.Errorf("length %d, pair %d: %d bits differ", length, i, n)
			}
		}
	}
}

// TestHashNeedsItsSeed checks that an attacker who knows this source, but not the seed, cannot make keys collide with a
// word that cancels another one.
func TestHashNeedsItsSeed(t *testing.T) {
	x := newTable[string](0x1234_5678_9abc_def1)
	for _, public := range []uint64{0, mixA, mixB, ^mixA, ^mixB, mixA ^ mixB, mix(mixA, mixB), mix(0, mixB)} {
		cancel := string(binary.LittleEndian.AppendUint64(nil, public))
		for _, form := range []string{"%08d" + cancel, cancel + "%08d", "%08d" + cancel + "behind", cancel + "%08d" + "behind", "%08d" + cancel + cancel + cancel} {
			hashes := map[uint64]bool{}
			for i := range 100 {
				hashes[x.hash(strings.ReplaceAll(form, "%08d", fmt.Sprintf("%08d", i)))] = true
			}
			if len(hashes) != 100 {
				t.Errorf("100 keys like %q have %d hashes", form, len(hashes))
			}
		}
	}
}

// TestTableShrinks removes nearly all keys. The table must then have few segments, and must still find the remaining
// keys.
func TestTableShrinks(t *testing.T) {
	const n, left = 50_000, 100
	x := newTable[string](1)
	versions := make([]Version[string], n)
	defer runtime.KeepAlive(versions) // the table does not keep them alive
	for i := range versions {
		versions[i].key = fmt.Sprint("key", i)
		x.add(&versions[i])
	}
	for i := range versions[left:] {
		x.remove(&versions[left+i])
	}
	segments := map[*segment[string]]bool{}
	for _, s := range x.directory {
		segments[s] = true
	}
	if keys := checkTable(t, &x); keys != left || len(segments) > 1 {
		t.Errorf("%d keys in %d segments, want %d in one", keys, len(segments), left)
	}
	for i := range versions[:left] {
		if x.get(versions[i].key) != &versions[i] {
			t.Errorf("%q is not found", versions[i].key)
		}
	}
}

// TestHashIsEven checks that sequential keys fill segments evenly. A table of them must not be larger than one of
// random keys.
func TestHashIsEven(t *testing.T) {
	x := newTable[string](7)
	const n = 300_000
	for i := range n {
		x.add(&Version[string]{key: fmt.Sprintf("/registry/pods/%08d", i)})
	}
	segments := map[*segment[string]]bool{}
	for _, s := range x.directory {
		segments[s] = true
	}
	if fill := float64(n) / float64(len(segments)*segmentSlots); fill < 0.55 {
		t.Errorf("%d segments for %d keys are %.2f full", len(segments), n, fill)
	}
}
