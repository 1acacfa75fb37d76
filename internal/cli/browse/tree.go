package browse

import (
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// row is a line of the tree: an item, or a text that stands in the place of its children.
type row struct {
	*node   // the item, or for a text the item above it
	depth   int
	rowKind rowKind
	// after is the child before a gap, or nil if the gap is at the beginning of the folder.
	after *node
}

// rowKind says what a row stands for.
type rowKind int

const (
	itemRow  rowKind = iota // the item itself
	gapRow                  // "…" for children that were not read
	emptyRow                // "nothing here"
	errorRow                // why the children could not be read
)

// tree has the items that were read, znodes and keys, and the row where the user is.
type tree struct {
	roots  [2]*node
	rows   []row
	cursor int // the selected row
	top    int // the first row on the screen
	marks  marks
}

func newTree() tree {
	t := tree{roots: [2]*node{newNode(nil, api.Item{Name: api.Name{Path: "/"}}), newNode(nil, api.Item{})}}
	for _, root := range t.roots {
		root.open = true
	}
	t.rebuildRows()
	return t
}

// root returns the root of an item.
func (t *tree) root(name api.Name) *node {
	if name.Node() {
		return t.roots[0]
	}
	return t.roots[1]
}

// get returns an item, if it was read.
func (t *tree) get(name api.Name) *node {
	n := t.root(name)
	for _, one := range pathTo(name) {
		at, found := n.find(one)
		if !found {
			return nil
		}
		n = n.childNodes[at]
	}
	return n
}

// selected returns the selected item. For a text, this is the item above it.
func (t *tree) selected() *node { return t.rows[t.cursor].node }

// rebuildRows makes the rows again after a change. The selected item stays selected, or if its row has gone, the item
// above it is.
func (t *tree) rebuildRows() {
	var was row
	if t.cursor < len(t.rows) {
		was = t.rows[t.cursor]
	}
	t.rows = t.rows[:0]
	for _, root := range t.roots {
		t.addRows(root, 0)
	}
	if at := slices.Index(t.rows, was); at >= 0 {
		t.cursor = at
		return
	}
	// In the place of a text is now what has replaced it.
	for n := was.node; n != nil && was.rowKind == itemRow; n = n.parent {
		if at := t.rowOf(n); at >= 0 {
			t.cursor = at
			return
		}
	}
	t.cursor = min(t.cursor, len(t.rows)-1)
}

func (t *tree) addRows(n *node, depth int) {
	t.rows = append(t.rows, row{node: n, depth: depth})
	if !n.open {
		return
	}
	add := func(kind rowKind, after *node) { t.rows = append(t.rows, row{n, depth + 1, kind, after}) }
	if n.err != nil {
		add(errorRow, nil)
	}
	if n.unread && n.err == nil && (!n.reading || len(n.childNodes) > 0) {
		add(gapRow, nil)
	}
	for _, child := range n.childNodes {
		t.addRows(child, depth+1)
		if child.gap {
			add(gapRow, child)
		}
	}
	if len(n.childNodes) == 0 && !n.unread {
		add(emptyRow, nil)
	}
}

// rowOf returns the row of an item, or -1.
func (t *tree) rowOf(n *node) int {
	return slices.IndexFunc(t.rows, func(r row) bool { return r.node == n && r.rowKind == itemRow })
}

// move selects another row, and scrolls so that it is among the height rows on the screen.
func (t *tree) move(to, height int) {
	t.cursor = max(0, min(to, len(t.rows)-1))
	t.top = max(min(t.top, t.cursor, len(t.rows)-height), t.cursor-height+1, 0)
}

// reveal selects an item. above are the items above it and itself, as they were read.
func (t *tree) reveal(name api.Name, above []api.Item) {
	n := t.root(name)
	for _, it := range above {
		n.open = true
		n = n.put(it)
	}
	t.rebuildRows()
	t.cursor = t.rowOf(n)
	t.top = t.cursor - revealAt
}

// revealAt is the line of the screen where reveal shows an item.
const revealAt = 8

// apply changes the tree as the cluster has changed, and marks the change. If now is zero, it marks nothing.
func (t *tree) apply(c *api.Change, now time.Time) {
	n := t.root(c.Name)
	for _, name := range pathTo(c.Name) {
		at, found := n.find(name)
		isLast := name == c.Name
		switch {
		case found:
			n = n.childNodes[at]
			continue
		case n.hasGapAt(at):
			// The item is among those that were not read.
			if isLast && name.Node() && !now.IsZero() {
				n.countChild(c.What)
			}
			t.marks.put(n, belowMark, now)
			return
		case isLast && c.Item != nil:
			n.Children++
			t.marks.put(n.put(*c.Item), createdMark, now)
			return
		case name.Node() || c.Item == nil:
			return // It was created and is gone again.
		}
		n = n.put(api.Item{Name: name, Kind: api.Folder})
		n.unread = false
	}
	what := changedMark
	switch {
	case c.Item == nil:
		what = removedMark
	case n.mark == removedMark || n.mark == createdMark:
		what = createdMark
	}
	if c.Item != nil { // It has the number of children of that time. Their changes have been counted, or will be.
		children := n.Children
		n.Item = *c.Item
		n.Children = children
	}
	t.marks.put(n, what, now)
}

// countChild counts a child that was created or removed.
func (n *node) countChild(what string) {
	switch {
	case what == api.Create:
		n.Children++
	case what == api.Delete && n.Children > 0:
		n.Children--
	}
}
