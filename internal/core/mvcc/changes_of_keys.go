package mvcc

import (
	"cmp"
	"slices"
)

// ChangesOf is ChangesAfter for a few keys, given by their newest versions. It merges their chains, so the changes of
// other keys cost nothing.
func ChangesOf[R any](s *Space[R], newest []*Version[R], seq uint64, fn func(*Version[R]) bool) {
	type chain struct{ newest, next *Version[R] }
	var chains []chain // the one with the oldest next version last
	add := func(v *Version[R], after uint64) {
		if next := s.keys.skipLists.oldestAfter(v, after); next != nil {
			i, _ := slices.BinarySearchFunc(chains, next.Seq(), func(c chain, seq uint64) int { return cmp.Compare(seq, c.next.Seq()) })
			chains = slices.Insert(chains, i, chain{v, next})
		}
	}
	for _, v := range newest {
		add(v, seq)
	}
	for len(chains) > 0 {
		c := chains[len(chains)-1]
		if chains = chains[:len(chains)-1]; !fn(c.next) {
			return
		}
		add(c.newest, c.next.Seq())
	}
}

// CountChangesAfter returns how many entries ChangesAfter has.
func CountChangesAfter[R any](s *Space[R], seq uint64) int {
	return s.log.end - s.log.search(func(v *Version[R]) bool { return v.Seq() > seq })
}

// oldestAfter searches back from v for the oldest version whose Seq is above seq. It returns nil if there is none.
func (j skips[R]) oldestAfter(v *Version[R], seq uint64) (oldest *Version[R]) {
	for ; v != nil && v.Seq() > seq; v = oldest.prev {
		if oldest = v; v.ordinal() == 0 {
			oldest, _ = j.over(v, seq)
		}
	}
	return oldest
}
