package watch

import "cmp"

// intervalTree has the groups whose spans are ranges, and finds those that have a key. The time grows with the
// logarithm of the number of groups and with the number found. It is a balanced (AVL) search tree by span. Each node
// knows the highest end below it.
type intervalTree[W comparable] struct {
	root *interval[W]
}

type interval[W comparable] struct {
	group       *group[W]
	left, right *interval[W]
	height      int
	maxEnd      string // the highest end in this subtree; openEnd is the highest of all
}

// compareEnds compares the ends of two ranges.
func compareEnds(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == openEnd:
		return 1
	case b == openEnd:
		return -1
	default:
		return cmp.Compare(a, b)
	}
}

func compareSpans(a, b Span) int {
	if c := cmp.Compare(a.Key, b.Key); c != 0 {
		return c
	}
	return compareEnds(a.End, b.End)
}

// find returns the group of exactly this span, or nil if there is none.
func (t *intervalTree[W]) find(s Span) *group[W] {
	for n := t.root; n != nil; {
		switch c := compareSpans(s, n.group.span); {
		case c < 0:
			n = n.left
		case c > 0:
			n = n.right
		default:
			return n.group
		}
	}
	return nil
}

// insert adds a group. Its span must not be in the tree yet.
func (t *intervalTree[W]) insert(g *group[W]) { t.root = t.root.insert(g) }

// remove removes a group, which must be in the tree.
func (t *intervalTree[W]) remove(g *group[W]) { t.root = t.root.remove(g.span) }

// match calls fn for all groups whose span has the key, in the order of the spans.
func (t *intervalTree[W]) match(key string, fn func(*group[W])) { t.root.match(key, fn) }

func (n *interval[W]) match(key string, fn func(*group[W])) {
	if n == nil || n.maxEnd != openEnd && n.maxEnd <= key {
		return
	}
	n.left.match(key, fn)
	if key < n.group.span.Key {
		return // all spans in the right subtree begin after the key too
	}
	if n.group.span.Contains(key) {
		fn(n.group)
	}
	n.right.match(key, fn)
}

func (n *interval[W]) insert(g *group[W]) *interval[W] {
	if n == nil {
		return &interval[W]{group: g, height: 1, maxEnd: g.span.End}
	}
	if compareSpans(g.span, n.group.span) < 0 {
		n.left = n.left.insert(g)
	} else {
		n.right = n.right.insert(g)
	}
	return n.balance()
}

func (n *interval[W]) remove(s Span) *interval[W] {
	switch c := compareSpans(s, n.group.span); {
	case c < 0:
		n.left = n.left.remove(s)
	case c > 0:
		n.right = n.right.remove(s)
	case n.right == nil:
		return n.left
	case n.left == nil:
		return n.right
	default:
		n.group = n.right.lowest()
		n.right = n.right.remove(n.group.span)
	}
	return n.balance()
}

// lowest returns the first group of a subtree.
func (n *interval[W]) lowest() *group[W] {
	for n.left != nil {
		n = n.left
	}
	return n.group
}

func (n *interval[W]) heightOf() int {
	if n == nil {
		return 0
	}
	return n.height
}

// refresh updates the height and the highest end of a node from its children.
func (n *interval[W]) refresh() {
	n.height = 1 + max(n.left.heightOf(), n.right.heightOf())
	n.maxEnd = n.group.span.End
	for _, child := range [2]*interval[W]{n.left, n.right} {
		if child != nil && compareEnds(child.maxEnd, n.maxEnd) > 0 {
			n.maxEnd = child.maxEnd
		}
	}
}

// balance restores the balance of a node, and returns the new root of its subtree. Its children must be balanced, and
// their heights must differ by two at most.
func (n *interval[W]) balance() *interval[W] {
	switch d := n.left.heightOf() - n.right.heightOf(); {
	case d > 1:
		if n.left.left.heightOf() < n.left.right.heightOf() {
			n.left = n.left.rotateLeft()
		}
		return n.rotateRight()
	case d < -1:
		if n.right.right.heightOf() < n.right.left.heightOf() {
			n.right = n.right.rotateRight()
		}
		return n.rotateLeft()
	default:
		n.refresh()
		return n
	}
}

func (n *interval[W]) rotateLeft() *interval[W] {
	top := n.right
	n.right, top.left = top.left, n
	n.refresh()
	top.refresh()
	return top
}

func (n *interval[W]) rotateRight() *interval[W] {
	top := n.left
	n.left, top.right = top.right, n
	n.refresh()
	top.refresh()
	return top
}
