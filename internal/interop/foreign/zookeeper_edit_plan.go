package foreign

import (
	"context"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkEditPlan reads the znodes for a remote.MultiPlan, and carries it out.
type zkEditPlan struct {
	*command.Edit

	// known are the znodes that the plan depends on, as they were before the Edit.
	known map[string]*zkNode
	// removed are the znodes that the Edit removes.
	removed map[string]bool
	plan    *remote.MultiPlan
}

// read reads the znodes of an Edit and, for those that are new, the ones above up to the first that exists.
func (p *zkEditPlan) read(ctx context.Context, x *zkExchange) error {
	p.known, p.removed = map[string]*zkNode{}, map[string]bool{}
	var next []string
	for i := range p.Items {
		it := &p.Items[i]
		next = append(next, it.Name)
		p.removed[it.Name] = p.removed[it.Name] || it.Remove
	}
	for len(next) > 0 {
		var requests []*zkRequest
		var asked []string
		for _, path := range next {
			if p.known[path] != nil {
				continue
			}
			n := &zkNode{path: path, requests: []*zkRequest{{op: jute.OpExists, path: path}}}
			if !p.removed[path] {
				n.requests = append(n.requests, &zkRequest{op: jute.OpGetACL, path: path})
			}
			p.known[path] = n
			requests, asked = append(requests, n.requests...), append(asked, path)
		}
		if err := x.all(ctx, requests...); err != nil {
			return err
		}
		next = next[:0]
		for _, path := range asked {
			if path != "/" && (!p.known[path].exists() || p.removed[path]) {
				next = append(next, state.ParentOf(path))
			}
		}
	}
	return nil
}

// exists reports whether a znode existed when it was read. ZooKeeper 3.9.5 says no more of a
// znode that the user may not read.
func (n *zkNode) exists() bool { return n.requests[0].code == jute.CodeOK || n.isDenied() }

// isDenied reports whether the user may not see the Stat of a znode.
func (n *zkNode) isDenied() bool { return n.requests[0].code == jute.CodeNoAuth }

// stat returns the Stat of a znode that exists.
func (n *zkNode) stat() jute.Stat {
	var it state.Item
	for _, q := range n.requests { // The access list comes with the Stat, too.
		if q.code == jute.CodeOK {
			_ = q.addTo(&it) // What is missing is 0, and no condition holds.
		}
	}
	return jute.Stat(it.Stat)
}

// acl returns the access list of a znode for new ones below it. ok is false if the user may not see all of it.
func (n *zkNode) acl() (list []command.ACL, ok bool) {
	var it state.Item
	if len(n.requests) < 2 || n.requests[1].code != jute.CodeOK || n.requests[1].addTo(&it) != nil {
		return nil, false
	}
	return it.ACL, !command.HidesPassword(it.ACL)
}

// build makes the operations. The result says what is refused.
func (p *zkEditPlan) build() (r state.Result) {
	p.plan, r = remote.PlanMulti(p.Edit, func(path string) remote.Znode {
		n := p.known[path]
		s := n.stat()
		z := remote.Znode{
			Exists:   n.exists(),
			Denied:   n.isDenied(),
			Mzxid:    s.Mzxid,
			Version:  s.Version,
			Aversion: s.Aversion,
			Counter:  (*state.Stat)(&s).Counter(),
		}
		if acl, ok := n.acl(); ok {
			z.ACL = acl
		}
		return z
	})
	return r
}
