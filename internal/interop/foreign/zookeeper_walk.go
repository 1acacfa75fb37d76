package foreign

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkAhead is how many steps of a walk are prepared while the first one waits for its answer.
const zkAhead = 4 * zkRequestsMax

// zkWalk visits znodes in the byte order of their paths.
//
// That is no depth-first order: /a-b and what is below it come between /a and /a/b. So a znode makes two steps, one at
// its path, and one where its subtree begins. The steps are a list, which begins with what is reported next. Requests
// are sent for the first steps of the list. When the children of a znode are known, they take the place of its subtree.
// A folder puts its children into the list one by one, so the list is short, and the names of children are the only
// thing that is kept of many znodes.
type zkWalk struct {
	admin.Walk

	exchange *zkExchange
	first    *zkStep
	// unlisted says that the children of a readable znode are missing.
	unlisted error
}

// zkStep is a step of a walk: a znode that is reported, or the subtree of one, or the rest of a folder.
type zkStep struct {
	next   *zkStep
	node   *zkNode
	below  bool // what is below the node, and not the node itself
	folder *zkFolder
}

// zkNode is a znode of a walk.
type zkNode struct {
	path     string
	level    int // the top of the walk has level 0
	requests []*zkRequest
	children *zkRequest // the one of the requests that lists the children; nil if none does
}

// Items implements admin.ForeignData.
func (z *zooKeeper) Items(ctx context.Context, w admin.Walk, fn func(*state.Item) bool) error {
	if err := wantsZnode(w.Node, w.Revision); err != nil {
		return err
	}
	x, err := z.exchange(ctx)
	if err != nil {
		return err
	}
	defer x.end()
	top := &zkNode{path: w.Below}
	walk := zkWalk{Walk: w, exchange: x, first: &zkStep{node: top, next: &zkStep{node: top, below: true}}}
	err = walk.run(ctx, fn)
	return cmp.Or(err, walk.unlisted)
}

// run calls fn for each znode until it returns false.
func (w *zkWalk) run(ctx context.Context, fn func(*state.Item) bool) error {
	var visited int64
	for w.prepare(); w.first != nil; w.prepare() {
		for w.first != nil && w.first.folder == nil && !w.first.below && w.first.node.isAnswered() {
			n := w.first.node
			w.first = w.first.next
			it, there, err := n.item()
			if err != nil {
				return err
			}
			if n.level == 0 && (!there || it.Denied) {
				return admin.Unreadable(codeOfTop(there), nameOfNode(n.path))
			}
			if !there || n.path < w.From || n.level == 0 && !w.Self {
				continue
			}
			if !fn(&it) {
				return nil
			}
			if visited++; w.exchange.z.Progress != nil {
				w.exchange.z.Progress(visited)
			}
		}
		if w.first != nil && len(w.exchange.waiting) > 0 {
			if err := w.exchange.receive(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// prepare sends requests for the first steps, and puts what is known of subtrees into the list.
func (w *zkWalk) prepare() {
	at := &w.first
	for ahead := 0; *at != nil && ahead < zkAhead; {
		step := *at
		switch {
		case step.folder != nil:
			if next := step.folder.step(); next != nil {
				*at, next.next = next, step
			} else {
				*at = step.next
			}
			continue
		case !step.below:
			if !w.ask(step.node) {
				return
			}
		case step.node.isAnswered():
			if !w.open(at) {
				return
			}
			if *at != step {
				continue
			}
		}
		ahead++
		at = &step.next
	}
}

// ask sends the requests for a znode, if they are not sent yet. It returns false if they have to wait.
func (w *zkWalk) ask(n *zkNode) bool {
	if n.requests != nil {
		return true
	}
	ops := w.requests(n)
	if !w.exchange.hasRoom(len(ops)) {
		return false
	}
	n.requests = make([]*zkRequest, 0, len(ops))
	for _, op := range ops {
		q := &zkRequest{op: op, path: n.path}
		if op == jute.OpGetChildren || op == jute.OpGetChildren2 {
			n.children = q
		}
		n.requests = append(n.requests, q)
		w.exchange.send(q)
	}
	return true
}

// requests returns what to ask of a znode. A list of children that is needed anyway has the Stat, too.
func (w *zkWalk) requests(n *zkNode) []jute.OpCode {
	inner := w.Depth == 0 || n.level < w.Depth
	switch {
	case w.Want == admin.WantAll:
		return []jute.OpCode{jute.OpGetData, jute.OpGetACL}
	case w.Want == admin.WantValues:
		return []jute.OpCode{jute.OpGetData}
	case inner && w.Want == admin.WantStats:
		return []jute.OpCode{jute.OpGetChildren2}
	case inner:
		return []jute.OpCode{jute.OpGetChildren}
	case w.Want == admin.WantStats:
		return []jute.OpCode{jute.OpExists}
	}
	return nil
}

// open replaces the step of a subtree by its children, or removes it if there are none. If the children are not known,
// it asks for them. It returns false if no request can be sent now.
func (w *zkWalk) open(at **zkStep) bool {
	step := *at
	n := step.node
	if n.children == nil && n.mayHaveChildren() {
		if !w.exchange.hasRoom(1) {
			return false
		}
		n.children = &zkRequest{op: jute.OpGetChildren, path: n.path}
		w.exchange.send(n.children)
	}
	switch {
	case n.children == nil:
		*at = step.next
	case n.children.answered:
		if code := n.children.code; code != jute.CodeOK && code != jute.CodeNoNode && !slices.Contains(n.requests, n.children) {
			w.unlisted = fmt.Errorf("list the children of %s: %s", n.path, inWords(code))
		}
		*at = &zkStep{folder: w.folder(n), next: step.next}
	}
	return true
}

// isAnswered reports whether all is known that the step of the znode itself needs.
func (n *zkNode) isAnswered() bool {
	return n.requests != nil && !slices.ContainsFunc(n.requests, func(q *zkRequest) bool { return !q.answered })
}

// zkFolder has the children of a znode that are not in the list of steps yet.
type zkFolder struct {
	prefix string // of their paths
	level  int
	leaves bool     // nothing below them is visited
	names  []string // in byte order
	// open are children whose subtree has not begun. Each name is the beginning of the next one.
	open []*zkNode
}

// folder returns the children of a znode that the walk visits.
func (w *zkWalk) folder(n *zkNode) *zkFolder {
	f := &zkFolder{prefix: strings.TrimSuffix(n.path, "/") + "/", level: n.level + 1}
	f.leaves = w.Depth > 0 && f.level >= w.Depth
	f.names, n.children.children = n.children.children, nil
	slices.Sort(f.names)
	if f.prefix <= w.From {
		f.names = slices.DeleteFunc(f.names, func(name string) bool {
			path := f.prefix + name
			return path < w.From && path+"0" <= w.From // '0' follows '/'
		})
	}
	return f
}

// step returns the next step, or nil at the end.
func (f *zkFolder) step() *zkStep {
	if last := len(f.open) - 1; last >= 0 && (len(f.names) == 0 || !f.comesBefore(f.names[0], f.open[last])) {
		n := f.open[last]
		f.open = f.open[:last]
		return &zkStep{node: n, below: true}
	}
	if len(f.names) == 0 {
		return nil
	}
	n := &zkNode{path: f.prefix + f.names[0], level: f.level}
	f.names = f.names[1:]
	if !f.leaves {
		f.open = append(f.open, n)
	}
	return &zkStep{node: n}
}

// comesBefore reports whether a child comes before the subtree of one that it follows.
func (f *zkFolder) comesBefore(name string, n *zkNode) bool {
	rest, longer := strings.CutPrefix(name, n.path[len(f.prefix):])
	return longer && rest < "/"
}
