package mvcc

import (
	"math/bits"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// clearLive notes in the index that the keys of some tombstones are deleted. It searches once for each leaf, and finds
// the keys there by their numbers.
func clearLive[R any](x *index, run []tombstone[R]) {
	var done int
	if x.root == nil {
		done = clearInLeaf(x.leaf, run)
	} else {
		done = clearBelow(x.root, run)
	}
	invariant.Assert(done == len(run), "deleted keys are in the index, in order")
}

// clearBelow is clearLive for the keys at the front of run that are below a node. It returns their number.
func clearBelow[R any](n *inner, run []tombstone[R]) (done int) {
	fetched := 0 // leaves before this position are in the processor's cache
	for more := 1; more > 0 && done < len(run); done += more {
		pos := n.find(run[done].version.key)
		if n.leaves == nil {
			more = clearBelow(n.inners[pos], run[done:])
		} else {
			if pos >= fetched {
				fetched = min(len(n.leaves), pos+1+min(scanBatch, (len(run)-done)/fanout))
				prefetchLeaves(n.leaves[pos:fetched])
			}
			more = clearInLeaf(n.leaves[pos], run[done:])
		}
		n.sums[pos] -= more
	}
	return done
}

// prefetchLeaves reads what clearInLeaf will read. These reads do not wait for each other.
//
//go:noinline
func prefetchLeaves(leaves []*leaf) (sum keyNumber) {
	for _, l := range leaves {
		sum += keyNumber(l.n) + l.numbers[0] + l.numbers[16] + l.numbers[32] + l.numbers[48]
	}
	return sum
}

// clearInLeaf is clearLive for the keys at the front of run that are in a leaf. It returns their number.
func clearInLeaf[R any](l *leaf, run []tombstone[R]) (done int) {
	// The leaf has n live keys. If the first n keys of run begin and end with the same keys, run deletes all n.
	if n := l.sum(); n > 0 && n <= len(run) &&
		run[0].number == l.numbers[bits.TrailingZeros64(l.live)] && run[n-1].number == l.numbers[bits.Len64(l.live)-1] {
		l.live = 0
		return n
	}
	for pos, n := range l.numbers[:l.n] {
		if done < len(run) && n == run[done].number {
			l.live &^= 1 << pos
			done++
		}
	}
	return done
}
