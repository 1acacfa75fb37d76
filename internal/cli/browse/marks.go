package browse

import (
	"slices"
	"time"
)

// mark shows in the first column of the tree what has happened to an item while the user looks.
type mark string

const (
	noMark      mark = ""
	createdMark mark = "+"
	changedMark mark = "~"
	removedMark mark = "-"
	// belowMark says that something has changed below an item that is closed.
	belowMark mark = "·"
)

// style returns the style of an item with this mark.
func (m mark) style() style {
	switch m {
	case createdMark:
		return green
	case removedMark:
		return red
	}
	return yellow
}

// markTime is how long a mark stays. An item that is gone stays as long, so that the user sees it.
const markTime = 10 * time.Second

// marks are the marks of the tree, the oldest first.
type marks struct {
	set []markedNode
}

type markedNode struct {
	*node
	until time.Time
}

// put marks an item, and if it is not on the screen, the closed item that hides it. Without a time, it marks nothing.
func (m *marks) put(n *node, what mark, now time.Time) {
	if now.IsZero() {
		return
	}
	if what == removedMark || n.mark == removedMark { // Also a hidden item must go, or stay.
		m.renew(n, what, now)
	}
	for above := n.parent; above != nil; above = above.parent {
		if !above.open {
			n, what = above, belowMark
		}
	}
	m.renew(n, what, now)
}

func (m *marks) renew(n *node, what mark, now time.Time) {
	n.mark = what
	m.set = slices.DeleteFunc(m.set, func(one markedNode) bool { return one.node == n })
	m.set = append(m.set, markedNode{n, now.Add(markTime)})
}

// expire removes old marks, and the items that are gone. It keeps the selected item, which the user may bring back.
func (m *marks) expire(selected *node, now time.Time) {
	m.set = slices.DeleteFunc(m.set, func(one markedNode) bool {
		if now.Before(one.until) || one.mark == removedMark && one.node == selected {
			return false
		}
		if one.mark == removedMark {
			one.parent.remove(one.node)
		}
		one.mark = noMark
		return true
	})
}
