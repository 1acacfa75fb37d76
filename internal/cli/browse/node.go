package browse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// node is an item in the tree, with those of its children that were read.
//
// A folder may have any number of children, so they are read page by page. Between two children that were read there
// may be a gap: others that were not read. A gap belongs to the child before it, or else to the folder.
type node struct {
	api.Item // without its value

	parent *node // nil for a root
	// childNodes are the children that were read, in the order of their names. Children counts all.
	childNodes []*node
	open       bool
	// gap says that there may be others between this item and the next one of its folder.
	gap bool
	// unread says that there may be children before the first one in below.
	unread bool
	// reading says that a page is being read. err is why the last one could not be read.
	reading bool
	err     error

	// mark says what has happened to the item while the user looks; see marks.
	mark mark
}

// newNode returns an item whose children were not read.
func newNode(above *node, it api.Item) *node { return &node{Item: it, parent: above, unread: true} }

// canOpen reports whether there may be something below an item.
func (n *node) canOpen() bool {
	return n.parent == nil || n.Kind == api.Folder || n.Children > 0 || len(n.childNodes) > 0
}

// label returns the name of an item as the tree shows it: the part behind that of the item above.
func (n *node) label() string {
	switch {
	case n.parent == nil && n.Name.Node():
		return "/"
	case n.parent == nil:
		return "keys"
	case n.Name.Node():
		return safe(api.Unescape(strings.TrimPrefix(strings.TrimPrefix(n.Name.Path, n.parent.Name.Path), "/")))
	}
	return safe(strings.TrimPrefix(n.Name.Key, n.parent.Name.Key))
}

// rawName returns the name of an item without its scheme. The children of an item have the order of these texts.
func rawName(name api.Name) string { return name.Path + name.Key }

// find returns the position of a child, or where it would be.
func (n *node) find(name api.Name) (at int, found bool) {
	return slices.BinarySearchFunc(n.childNodes, name, func(child *node, name api.Name) int { return cmp.Compare(rawName(child.Name), rawName(name)) })
}

// hasGapAt reports whether there may be children that were not read right before the position at.
func (n *node) hasGapAt(at int) bool {
	if at == 0 {
		return n.unread
	}
	return n.childNodes[at-1].gap
}

// takePage takes the children that follow after, or the first ones if after is nil. more says that there are others
// behind them. Children that are missing in the page are gone.
func (n *node) takePage(after *node, page []api.Item, more bool) {
	from := 0
	if after != nil {
		at, found := n.find(after.Name)
		if from = at; found {
			from++
		}
	}
	to := len(n.childNodes)
	if more && len(page) > 0 {
		at, found := n.find(page[len(page)-1].Name)
		if to = at; found {
			to++
		}
	}
	to = max(from, to)
	known := make(map[api.Name]*node, to-from)
	for _, child := range n.childNodes[from:to] {
		known[child.Name] = child
	}
	fresh := make([]*node, len(page))
	for i, it := range page {
		child := known[it.Name]
		isNew := child == nil
		if isNew {
			child = newNode(n, it)
		}
		child.Item = it
		// Behind the last one may be others, unless those that follow it were read before.
		child.gap = more && i == len(page)-1 && (isNew || child.gap || to == len(n.childNodes))
		fresh[i] = child
	}
	n.closeGap(from)
	n.childNodes = slices.Replace(n.childNodes, from, to, fresh...)
}

// closeGap says that all children right before the position at were read.
func (n *node) closeGap(at int) {
	if at == 0 {
		n.unread = false
		return
	}
	n.childNodes[at-1].gap = false
}

// put adds a child, or changes the one that is there.
func (n *node) put(it api.Item) *node {
	at, found := n.find(it.Name)
	if !found {
		child := newNode(n, it)
		child.gap = n.hasGapAt(at) // If there may be others before it, there may be others behind it too.
		n.childNodes = slices.Insert(n.childNodes, at, child)
		return child
	}
	n.childNodes[at].Item = it
	return n.childNodes[at]
}

// remove removes a child that is gone.
func (n *node) remove(child *node) {
	at, found := n.find(child.Name)
	if !found {
		return
	}
	if child.gap && at > 0 {
		n.childNodes[at-1].gap = true
	} else if child.gap {
		n.unread = true
	}
	n.childNodes = slices.Delete(n.childNodes, at, at+1)
}

// pathTo returns the names of the items above a name, from the top, and then the name itself.
func pathTo(name api.Name) (all []api.Name) {
	whole := rawName(name)
	for i := 1; i < len(whole); i++ {
		switch {
		case whole[i] != '/' || whole[i-1] == '/':
		case name.Node():
			all = append(all, api.Name{Path: whole[:i]})
		default:
			all = append(all, api.Name{Key: whole[:i+1]})
		}
	}
	if whole != "" && whole != "/" && (len(all) == 0 || all[len(all)-1] != name) {
		all = append(all, name)
	}
	return all
}
