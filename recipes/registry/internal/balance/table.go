package balance

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
)

// candidatesMax is the number of instances that compete for a key.
const candidatesMax = 128

// table chooses among a fixed set of instances, in O(log n).
//
// The weights lie end to end on a line, and a point on the line names an instance. Random draws a point. Round robin
// walks around the line with a stride that has no divisor in common with its length. So it visits each point once in
// a round, and the turns of a heavy instance are spread over the round.
//
// Consistent hash puts each instance on a ring once. The candidatesMax instances after a key compete for it by
// weighted rendezvous hashing. A ring with a point for each unit of weight would have a million points to sort for
// 10,000 instances, and rendezvous hashing alone would visit all instances for each call.
type table[T any] struct {
	policy   Policy
	backends []*backend[T]
	// ends has the end of each instance on the line.
	ends                     []int64
	length, position, stride int64
}

// newTable returns a table that owns backends.
func newTable[T any](policy Policy, backends []*backend[T]) *table[T] {
	t := &table[T]{policy: policy, backends: backends, ends: make([]int64, len(backends))}
	if len(backends) == 0 {
		return t
	}
	if policy == ConsistentHash {
		slices.SortFunc(backends, func(a, b *backend[T]) int { return cmp.Compare(a.hash, b.hash) })
	}
	var unit int64
	for _, b := range backends {
		unit = gcd(unit, int64(b.Weight))
	}
	for i, b := range backends {
		t.length += int64(b.Weight) / unit
		t.ends[i] = t.length
	}
	// The random start keeps clients that get a list at the same moment from calling the same instance.
	t.position = rand.Int64N(t.length)
	t.stride = int64(float64(t.length) / math.Phi)
	for gcd(t.stride, t.length) != 1 {
		t.stride++
	}
	return t
}

// pick returns nil if the table is empty.
func (t *table[T]) pick(key string, hasKey bool) *backend[T] {
	switch {
	case len(t.backends) == 0:
		return nil
	case len(t.backends) == 1:
		return t.backends[0]
	case t.policy == RoundRobin:
		t.position = (t.position + t.stride) % t.length
		return t.backends[t.indexAt(t.position)]
	case t.policy == LeastLoaded:
		return t.lessLoadedOfTwo()
	case t.policy == ConsistentHash && hasKey:
		return t.owner(hashString(key))
	}
	return t.backends[t.indexAt(rand.Int64N(t.length))]
}

func (t *table[T]) indexAt(point int64) int {
	i, _ := slices.BinarySearch(t.ends, point+1)
	return i
}

func (t *table[T]) lessLoadedOfTwo() *backend[T] {
	i := t.indexAt(rand.Int64N(t.length))
	width := t.ends[i]
	if i > 0 {
		width -= t.ends[i-1]
	}
	// The second point lies on the rest of the line.
	j := t.indexAt((t.ends[i] + rand.Int64N(t.length-width)) % t.length)
	first, second := t.backends[i], t.backends[j]
	if int64(second.inFlight)*int64(first.Weight) < int64(first.inFlight)*int64(second.Weight) {
		return second
	}
	return first
}

func (t *table[T]) owner(key uint64) *backend[T] {
	start, _ := slices.BinarySearchFunc(t.backends, key, func(b *backend[T], key uint64) int { return cmp.Compare(b.hash, key) })
	var best *backend[T]
	bestScore := math.Inf(-1)
	for i := range min(len(t.backends), candidatesMax) {
		b := t.backends[(start+i)%len(t.backends)]
		uniform := (float64(mix(key+mix(b.hash))>>11) + 0.5) / (1 << 53)
		if score := math.Log(uniform) / float64(b.Weight); score > bestScore {
			best, bestScore = b, score
		}
	}
	return best
}

// hashString is FNV-1a with mixed bits. It must not change: clients of all versions must agree on the owner of a key.
func hashString(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

// mix is the last step of SplitMix64.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
