package state

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// The tree has no lists of children. Its index is in the order of paths, so the children and the descendants of a znode
// are ranges of it.
//
// All descendants of /a are between "/a/" and "/a0" ('0' follows '/'). The children are there in the order of their
// names, but not next to each other. Below /a are
//
//	/a/b   /a/b-x   /a/b-x/1   /a/b/1   /a/b/2   /a/c
//
// because '-' sorts before '/'. So a walk over the children cannot skip the subtree of /a/b at once. It goes on key by
// key. When it finds a deeper key, it seeks to the end of that subtree. This costs one seek for each child that has
// children, however many those are.

// visit gets one znode of a walk: its path as stored, and the version that the walk reads. It returns false to end the
// walk. It must not change the tree.
type visit func(path string, z *znode) bool

// walkChildren calls fn for each child of the znode at path, at the sequence number seq, in the byte order of names.
// Between the steps of p it lets others run, with no iteration open.
func (m *Machine) walkChildren(path string, seq uint64, fn visit, p *stepper) {
	w := walk{tree: treeOf(m), seq: seq, fn: fn, steps: p, childrenOnly: true}
	w.run(path)
}

// walkBelow is like walkChildren for all descendants of the znode, in the order of paths.
func (m *Machine) walkBelow(path string, seq uint64, fn visit, p *stepper) {
	w := walk{tree: treeOf(m), seq: seq, fn: fn, steps: p}
	w.run(path)
}

// walk is one walk below a node.
type walk struct {
	tree         *mvcc.Space[znode]
	seq          uint64
	fn           visit
	steps        *stepper
	childrenOnly bool
	prefix       string // of every descendant's path
	next         string // where to seek to when run goes on
	over         bool
}

// run makes passes over the index until the walk is over.
func (w *walk) run(path string) {
	w.prefix = path
	if path != rootPath {
		w.prefix += "/"
	}
	w.next = w.prefix
	for !w.over {
		w.over = true
		w.tree.Ascend(w.next, w.key)
		if !w.over {
			w.steps.yieldIfDue()
		}
	}
}

// key visits one key of the index. It returns false to end the pass. If another pass has to follow, it has set over to
// false.
func (w *walk) key(newest *treeVersion) bool {
	k := newest.Key()
	if !strings.HasPrefix(k, w.prefix) {
		return false
	}
	w.steps.count(0)
	rest := k[len(w.prefix):]
	if w.childrenOnly {
		if i := strings.IndexByte(rest, '/'); i >= 0 {
			return w.continueAt(w.prefix + rest[:i] + "0")
		}
	}
	// The root's own path is its prefix.
	if v := w.tree.At(newest, w.seq); v != nil && rest != "" && !w.fn(k, &v.Record) {
		return false
	}
	if w.steps.due() {
		return w.continueAt(k + "\x00")
	}
	return true
}

// continueAt ends the pass and makes the next one begin at next.
func (w *walk) continueAt(next string) bool {
	w.next, w.over = next, false
	return false
}
