package mvcc

import (
	"math/bits"
	"slices"
	"strings"
)

// fanout is the maximum number of keys in a leaf and of children of an inner node. With 62 keys, a leaf exactly fills
// one of the allocator's size classes, 768 bytes.
const fanout = 62

// A node with fewer than mergeBelow entries is merged with a neighbour, if the two have at most mergedMax entries
// together.
const (
	mergeBelow = fanout / 4
	mergedMax  = fanout * 3 / 4
)

// index keeps the keys in order, by their numbers. It is a B+tree with up to 62 keys in a leaf.
//
// # Idea
//
// Comparing with a key elsewhere in memory costs two cache misses, and a binary search makes twenty comparisons. So
// each node stores eight bytes of every key as a number, a fragment. It reads the key itself only where fragments are
// equal.
//
// Paths begin alike, so the first bytes of a key often say nothing. A leaf skips the bytes that all keys in its range
// share. An inner node skips the bytes that its separators share. Near the root this makes a difference, because the
// range there is everything. A key that does not begin with the shared bytes of the separators belongs to the first or
// the last child.
//
// The index also knows which keys are live. Each inner node counts the live keys below each child, so two searches
// count the live keys of a range.
//
// # Invariants
//
//   - seps[i] is above every key in child i, and not above any key in child i+1. So the separators around a node are
//     the bounds of its range. A node without a separator on one side has no bound there.
//   - The skip of a leaf is at most the number of leading bytes that its two bounds share. It is 0 if a bound is
//     missing. Every key between the bounds has these bytes, even one that is only searched for.
//   - Every separator of an inner node begins with the node's prefix. The node skips exactly this prefix.
//   - A fragment has the eight bytes of a key after the skipped ones, as a big-endian number. A short key is filled
//     with zeros. So if two fragments differ, their keys are in the same order.
//   - The sum of a child is the number of live keys below it.
//   - All leaves have the same depth. Only the root can be an empty leaf. An inner node has at least two children.
//
// # Why not simpler
//
// A general B-tree of pointers with a comparison function was measured with a million keys. Inserting a key took 2.6
// times as long, and finding the beginning of a range 3 times as long.
type index struct {
	keys keyLookup // must know the keys in the index, and the key that is being added
	root *inner    // nil while the tree is a single leaf
	leaf *leaf
}

// keyLookup returns the key with a number.
type keyLookup func(keyNumber) string

// keyMove is a key that is being added or removed.
type keyMove struct {
	keys   keyLookup
	key    string
	number keyNumber
	live   bool
}

// count returns 1 for a live key and 0 for others.
func count(live bool) int {
	if live {
		return 1
	}
	return 0
}

// leaf has no pointers, so the garbage collector does not scan it.
type leaf struct {
	n, skip   int32
	last      int32  // position of the key that was added last
	live      uint64 // a bit for each key
	fragments [fanout]uint64
	numbers   [fanout]keyNumber
}

// inner is a node with children, which are all inner nodes or all leaves.
type inner struct {
	prefix    string   // common prefix of seps
	fragments []uint64 // of seps, after the prefix
	seps      []string
	inners    []*inner
	leaves    []*leaf
	sums      []int // number of live keys below each child
}

// bounds is the range of a node: the keys from low up to, not including, high. If top is true, there is no upper bound.
type bounds struct {
	low, high string
	top       bool
}

// common returns how many leading bytes all keys within the bounds share.
func (b bounds) common() int {
	if b.top {
		return 0
	}
	return commonPrefix(b.low, b.high)
}

// child returns the range of child i.
func (b bounds) child(seps []string, i int) bounds {
	if i > 0 {
		b.low = seps[i-1]
	}
	if i < len(seps) {
		b.high, b.top = seps[i], false
	}
	return b
}

func commonPrefix(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// separator returns a short string that is above a and not above b. b must be above a.
func separator(a, b string) string { return strings.Clone(b[:commonPrefix(a, b)+1]) }

// fragment returns the eight bytes of a key after skip, as a number. Four bytes would be enough for keys that are no
// paths. But a leaf can have the last children of one path and the first of the next. Then its keys share less than the
// path, and they differ only after a slash.
func fragment(key string, skip int) uint64 {
	if len(key) >= skip+8 {
		k := key[skip : skip+8]
		return uint64(k[0])<<56 | uint64(k[1])<<48 | uint64(k[2])<<40 | uint64(k[3])<<32 |
			uint64(k[4])<<24 | uint64(k[5])<<16 | uint64(k[6])<<8 | uint64(k[7])
	}
	var f uint64
	for i := range 8 {
		f <<= 8
		if skip+i < len(key) {
			f |= uint64(key[skip+i])
		}
	}
	return f
}

// equal returns the range of the fragments that equal f. If there are none, both ends are the position where f would
// be.
func equal(fragments []uint64, f uint64) (from, to int) {
	n := len(fragments)
	for n > 0 {
		half := n / 2
		if fragments[from+half] < f {
			from += half + 1
			n -= half + 1
		} else {
			n = half
		}
	}
	for to = from; to < len(fragments) && fragments[to] == f; to++ {
	}
	return from, to
}

// refit returns how many bytes a leaf should skip within the bounds. It keeps a skip that is good enough, because
// changing it means reading every key.
func refit(skip int, b bounds) int {
	if c := b.common(); c < skip || c >= skip+2 {
		return c
	}
	return skip
}

// set adds a key that is not there yet. Most leaves have free space. Only for a full one, set descends again with the
// bounds of each node, which means reading keys elsewhere in memory.
func (x *index) set(key string, n keyNumber, live bool) {
	m, all := keyMove{x.keys, key, n, live}, bounds{top: true}
	if x.root == nil && x.leaf == nil {
		x.leaf = &leaf{}
	}
	if l := x.leafOf(key, count(live)); l.n < fanout {
		l.insert(l.find(x.keys, key), m)
		return
	}
	if x.root == nil {
		sep, right := x.leaf.split(m, all)
		x.root, x.leaf = &inner{seps: []string{sep}, leaves: []*leaf{x.leaf, right}, sums: []int{x.leaf.sum(), right.sum()}}, nil
		x.root.fragment()
		return
	}
	if sep, right := x.root.split(m, all); right != nil {
		x.root = &inner{seps: []string{sep}, inners: []*inner{x.root, right}, sums: []int{x.root.sum(), right.sum()}}
		x.root.fragment()
	}
}

// leafOf returns the leaf whose range has the key. It adds more to the sums on the way. The tree must not be empty.
func (x *index) leafOf(key string, more int) *leaf {
	if x.root == nil {
		return x.leaf
	}
	for n := x.root; ; {
		pos := n.find(key)
		n.sums[pos] += more
		if n.leaves != nil {
			return n.leaves[pos]
		}
		n = n.inners[pos]
	}
}

// setLive changes whether an existing key is live.
func (x *index) setLive(key string, live bool) {
	l := x.leafOf(key, 2*count(live)-1)
	l.live ^= 1 << l.find(x.keys, key)
}

// below returns the number of live keys below a key.
func (x *index) below(key string) (sum int) {
	l := x.leaf
	for n := x.root; n != nil; {
		pos := n.find(key)
		for _, s := range n.sums[:pos] {
			sum += s
		}
		if n.leaves != nil {
			l = n.leaves[pos]
			break
		}
		n = n.inners[pos]
	}
	if l == nil {
		return 0
	}
	return sum + bits.OnesCount64(l.live&(1<<l.find(x.keys, key)-1))
}

// remove removes an existing key.
func (x *index) remove(key string, n keyNumber, live bool) {
	m := keyMove{x.keys, key, n, live}
	if x.root == nil {
		x.leaf.remove(m)
		return
	}
	x.root.remove(m, bounds{top: true})
	if len(x.root.seps) > 0 {
		return
	}
	if x.root.leaves != nil {
		x.leaf, x.root = x.root.leaves[0], nil
		return
	}
	x.root = x.root.inners[0]
}

// ascend calls fn with the number of each key, beginning at from, until fn returns false.
func (x *index) ascend(from string, fn func(keyNumber) bool) {
	switch {
	case x.root != nil:
		x.root.ascend(x.keys, from, fn)
	case x.leaf != nil:
		x.leaf.ascend(x.leaf.find(x.keys, from), fn)
	}
}

// ascendLive is ascend for the live keys. It does not visit nodes that have none.
func (x *index) ascendLive(from string, fn func(keyNumber) bool) {
	switch {
	case x.root != nil:
		x.root.ascendLive(x.keys, from, fn)
	case x.leaf != nil:
		x.leaf.ascendLive(x.keys, from, fn)
	}
}

// find returns the position of the first key that is not below the given one.
func (l *leaf) find(keys keyLookup, key string) int {
	pos, end := equal(l.fragments[:l.n], fragment(key, int(l.skip)))
	// Each comparison waits for memory. Numbered children of a path often have equal fragments, and are added in
	// ascending order. So the search begins at the key that was added last.
	mid := int(l.last)
	if mid < pos || mid >= end {
		mid = (pos + end) / 2
	}
	for ; pos < end; mid = (pos + end) / 2 {
		if keys(l.numbers[mid]) < key {
			pos = mid + 1
		} else {
			end = mid
		}
	}
	return pos
}

// sum returns the number of live keys.
func (l *leaf) sum() int { return bits.OnesCount64(l.live) }

func (l *leaf) ascend(pos int, fn func(keyNumber) bool) bool {
	for _, n := range l.numbers[pos:l.n] {
		if !fn(n) {
			return false
		}
	}
	return true
}

func (l *leaf) ascendLive(keys keyLookup, from string, fn func(keyNumber) bool) bool {
	for rest := l.live &^ (1<<l.find(keys, from) - 1); rest != 0; rest &= rest - 1 {
		if !fn(l.numbers[bits.TrailingZeros64(rest)]) {
			return false
		}
	}
	return true
}

// split adds a key to a full leaf. It moves about half of the keys to a new leaf on the right, and returns that leaf
// and the separator between the two.
func (l *leaf) split(m keyMove, b bounds) (sep string, right *leaf) {
	pos, cut := l.find(m.keys, m.key), fanout/2
	if pos == int(l.last)+1 { // keys seem to arrive in order: leave a full leaf behind
		cut = min(pos, fanout-1)
	}
	right = &leaf{n: int32(fanout - cut), skip: l.skip}
	copy(right.numbers[:], l.numbers[cut:])
	copy(right.fragments[:], l.fragments[cut:])
	right.live = l.live >> cut
	l.n, l.live = int32(cut), l.live&(1<<cut-1)
	sep = separator(m.keys(l.numbers[cut-1]), m.keys(right.numbers[0]))
	l.refit(m.keys, bounds{b.low, sep, false})
	right.refit(m.keys, bounds{sep, b.high, b.top})
	into := right
	if m.key < sep {
		into = l
	}
	into.insert(into.find(m.keys, m.key), m)
	return sep, right
}

func (l *leaf) insert(pos int, m keyMove) {
	copy(l.numbers[pos+1:], l.numbers[pos:l.n])
	copy(l.fragments[pos+1:], l.fragments[pos:l.n])
	l.numbers[pos], l.fragments[pos] = m.number, fragment(m.key, int(l.skip))
	before := l.live & (1<<pos - 1)
	l.live = (l.live-before)<<1 | uint64(count(m.live))<<pos | before
	l.n++
	l.last = int32(pos)
}

func (l *leaf) remove(m keyMove) {
	pos := l.find(m.keys, m.key)
	copy(l.numbers[pos:], l.numbers[pos+1:l.n])
	copy(l.fragments[pos:], l.fragments[pos+1:l.n])
	before := l.live & (1<<pos - 1)
	l.live = l.live>>1&^(1<<pos-1) | before
	l.n--
}

// merge adds the keys of the leaf on the right.
func (l *leaf) merge(keys keyLookup, right *leaf, b bounds) {
	copy(l.numbers[l.n:], right.numbers[:right.n])
	l.live |= right.live << l.n
	l.n += right.n
	l.skip = int32(b.common())
	l.fragment(keys)
}

func (l *leaf) refit(keys keyLookup, b bounds) {
	if skip := refit(int(l.skip), b); skip != int(l.skip) {
		l.skip = int32(skip)
		l.fragment(keys)
	}
}

func (l *leaf) fragment(keys keyLookup) {
	for i, n := range l.numbers[:l.n] {
		l.fragments[i] = fragment(keys(n), int(l.skip))
	}
}

// sum returns the number of live keys below the node.
func (n *inner) sum() (sum int) {
	for _, s := range n.sums {
		sum += s
	}
	return sum
}

// find returns the position of the child whose range has the key.
func (n *inner) find(key string) int {
	if !strings.HasPrefix(key, n.prefix) {
		if key < n.prefix {
			return 0
		}
		return len(n.seps)
	}
	pos, end := equal(n.fragments, fragment(key, len(n.prefix)))
	for pos < end {
		mid := (pos + end) / 2
		if n.seps[mid] <= key {
			pos = mid + 1
		} else {
			end = mid
		}
	}
	return pos
}

func (n *inner) ascend(keys keyLookup, from string, fn func(keyNumber) bool) bool {
	pos := n.find(from)
	if n.leaves != nil {
		l := n.leaves[pos]
		if !l.ascend(l.find(keys, from), fn) {
			return false
		}
	} else if !n.inners[pos].ascend(keys, from, fn) {
		return false
	}
	return n.all(pos+1, fn)
}

func (n *inner) ascendLive(keys keyLookup, from string, fn func(keyNumber) bool) bool {
	more := true
	for pos := n.find(from); more && pos < len(n.sums); pos++ {
		switch {
		case n.sums[pos] == 0:
		case n.leaves != nil:
			more = n.leaves[pos].ascendLive(keys, from, fn)
		default:
			more = n.inners[pos].ascendLive(keys, from, fn)
		}
		from = "" // later children begin at their first key
	}
	return more
}

// all calls fn for every key in the children from pos on, until fn returns false.
func (n *inner) all(pos int, fn func(keyNumber) bool) bool {
	for ; pos <= len(n.seps); pos++ {
		if n.leaves != nil {
			if !n.leaves[pos].ascend(0, fn) {
				return false
			}
		} else if !n.inners[pos].all(0, fn) {
			return false
		}
	}
	return true
}

// split adds a key below the node, where its leaf is full. If the node then has too many children, some of them move to
// a new node on the right. split returns that node and the separator, or nil. The sums of the node already include the
// key.
func (n *inner) split(m keyMove, b bounds) (sep string, right *inner) {
	pos := n.find(m.key)
	within, moved := b.child(n.seps, pos), 0
	if n.leaves != nil {
		s, split := n.leaves[pos].split(m, within)
		n.leaves = slices.Insert(n.leaves, pos+1, split)
		sep, moved = s, split.sum()
	} else {
		s, split := n.inners[pos].split(m, within)
		if split == nil {
			return "", nil
		}
		n.inners = slices.Insert(n.inners, pos+1, split)
		sep, moved = s, split.sum()
	}
	n.sums = slices.Insert(n.sums, pos+1, moved)
	n.sums[pos] -= moved
	n.seps = slices.Insert(n.seps, pos, sep)
	n.fragments = slices.Insert(n.fragments, pos, 0)
	n.refragment(pos)
	if len(n.seps) < fanout {
		return "", nil
	}
	cut := fanout / 2
	if pos == len(n.seps)-1 {
		cut = fanout - 2
	}
	return n.halve(cut)
}

// halve moves the children after separator cut to a new node.
func (n *inner) halve(cut int) (sep string, right *inner) {
	sep = n.seps[cut]
	right = &inner{seps: slices.Clone(n.seps[cut+1:]), sums: slices.Clone(n.sums[cut+1:])}
	clear(n.seps[cut:])
	n.seps, n.sums = n.seps[:cut], n.sums[:cut+1]
	if n.leaves != nil {
		right.leaves = slices.Clone(n.leaves[cut+1:])
		clear(n.leaves[cut+1:])
		n.leaves = n.leaves[:cut+1]
	} else {
		right.inners = slices.Clone(n.inners[cut+1:])
		clear(n.inners[cut+1:])
		n.inners = n.inners[:cut+1]
	}
	n.fragment()
	right.fragment()
	return sep, right
}

func (n *inner) remove(m keyMove, b bounds) {
	pos := n.find(m.key)
	n.sums[pos] -= count(m.live)
	if n.leaves != nil {
		n.leaves[pos].remove(m)
		n.mergeLeaf(m.keys, pos, b)
		return
	}
	n.inners[pos].remove(m, b.child(n.seps, pos))
	n.mergeInner(pos)
}

// mergeLeaf merges the leaf at pos with a neighbour if it has too few keys.
func (n *inner) mergeLeaf(keys keyLookup, pos int, b bounds) {
	if n.leaves[pos].n >= mergeBelow {
		return
	}
	for _, left := range [2]int{pos - 1, pos} {
		if left < 0 || left == len(n.seps) {
			continue
		}
		l, r := n.leaves[left], n.leaves[left+1]
		if l.n+r.n > mergedMax && n.leaves[pos].n > 0 {
			continue
		}
		both := bounds{b.child(n.seps, left).low, b.child(n.seps, left+1).high, b.child(n.seps, left+1).top}
		l.merge(keys, r, both)
		n.leaves = slices.Delete(n.leaves, left+1, left+2)
		n.dropSeparator(left)
		return
	}
}

// mergeInner merges the inner node at pos with a neighbour if it has too few children.
func (n *inner) mergeInner(pos int) {
	if len(n.inners[pos].seps) >= mergeBelow {
		return
	}
	for _, left := range [2]int{pos - 1, pos} {
		if left < 0 || left == len(n.seps) {
			continue
		}
		l, r := n.inners[left], n.inners[left+1]
		total := len(l.seps) + len(r.seps) + 1
		if total > mergedMax && len(n.inners[pos].seps) > 0 {
			continue
		}
		l.seps = append(append(l.seps, n.seps[left]), r.seps...)
		l.leaves, l.inners, l.sums = append(l.leaves, r.leaves...), append(l.inners, r.inners...), append(l.sums, r.sums...)
		if total >= fanout { // a node with a single child next to a full one: divide the children evenly
			n.seps[left], n.inners[left+1] = l.halve(total / 2)
			n.sums[left], n.sums[left+1] = l.sum(), n.inners[left+1].sum()
			n.refragment(left)
			return
		}
		l.fragment()
		n.inners = slices.Delete(n.inners, left+1, left+2)
		n.dropSeparator(left)
		return
	}
}

// dropSeparator removes the separator after child i. That child has taken over the next one.
func (n *inner) dropSeparator(i int) {
	n.sums[i] += n.sums[i+1]
	n.sums = slices.Delete(n.sums, i+1, i+2)
	n.seps = slices.Delete(n.seps, i, i+1)
	n.fragments = slices.Delete(n.fragments, i, i+1)
}

// fragment computes the common prefix of the separators and all fragments.
func (n *inner) fragment() {
	n.prefix = ""
	if last := len(n.seps) - 1; last >= 0 {
		n.prefix = n.seps[0][:commonPrefix(n.seps[0], n.seps[last])]
	}
	n.fragments = n.fragments[:0]
	for _, s := range n.seps {
		n.fragments = append(n.fragments, fragment(s, len(n.prefix)))
	}
}

// refragment computes the fragment of a new separator. If the separator does not begin with the prefix, it computes all
// again.
func (n *inner) refragment(i int) {
	if !strings.HasPrefix(n.seps[i], n.prefix) {
		n.fragment()
		return
	}
	n.fragments[i] = fragment(n.seps[i], len(n.prefix))
}
