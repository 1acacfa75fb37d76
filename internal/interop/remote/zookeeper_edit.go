package remote

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Znode is what a plan needs to know of a znode before the Edit.
type Znode struct {
	Exists bool
	// Denied says that the user may not see its numbers.
	Denied            bool
	Mzxid             int64
	Version, Aversion int32
	// Counter is its sequence counter.
	Counter int32
	// IsContainer is false for all existing znodes of a plain ZooKeeper, which does not show kinds.
	IsContainer, HasTTL, HasValue bool
	// ACL is nil if the user may not see all of it.
	ACL []command.ACL
}

// ZnodesOf returns the argument of PlanMulti for a copy of the znodes.
func ZnodesOf(v state.View) func(path string) Znode {
	return func(path string) Znode {
		z, exists := v.ZnodeAt(path)
		return Znode{
			Exists: exists, Mzxid: z.Mzxid, Version: z.Version, Aversion: z.Aversion, Counter: z.Creates, ACL: z.ACL,
			IsContainer: z.Container, HasTTL: z.TTL > 0, HasValue: len(z.Data) > 0,
		}
	}
}

// MultiPlan is an Edit of znodes as one multi. A znode that exists keeps its kind: a ZooKeeper cannot change that.
type MultiPlan struct {
	Multi command.Multi
	// Items has the index of the item for each operation.
	Items []int
	// NewACLs has the indexes of the items whose ACL changes. A multi cannot do that.
	NewACLs []int
	// RaisesMore says that one multi is too small to raise a sequence counter. An Edit with only that item is planned
	// and sent again. Any other Edit is too large.
	RaisesMore bool

	edit       *command.Edit
	raiseBytes int
	before     func(path string) Znode
	// after has the znodes that the operations so far have changed.
	after map[string]Znode
	// parents has the creations of missing parents. A later item may give one its kind.
	parents map[string]*command.Create
}

// PlanMulti plans an Edit of znodes, or returns why it is refused. before is asked for the znodes of the Edit, and for
// those above new ones.
func PlanMulti(c *command.Edit, before func(path string) Znode) (*MultiPlan, state.Result) {
	p := &MultiPlan{edit: c, before: before, after: map[string]Znode{}, parents: map[string]*command.Create{}}
	for _, i := range c.Order(strings.Compare) {
		if code, reason := p.add(i); code != state.OK {
			return nil, Refuse(i, code, reason)
		}
	}
	return p, state.Result{}
}

// CreateWithNewACLs moves those NewACLs into the multi whose znodes it creates as parents. These ACLs then must let the
// user create the children.
func (p *MultiPlan) CreateWithNewACLs() {
	p.NewACLs = slices.DeleteFunc(p.NewACLs, func(i int) bool {
		c := p.parents[p.edit.Items[i].Name]
		if c != nil {
			c.ACL = p.edit.Items[i].ACL
		}
		return c != nil
	})
}

// Aversion returns the version of the ACL that a znode has after the multi.
func (p *MultiPlan) Aversion(path string) int32 { return p.find(path).Aversion }

func (p *MultiPlan) find(path string) Znode {
	if z, changed := p.after[path]; changed {
		return z
	}
	return p.before(path)
}

func (p *MultiPlan) op(item int, c command.Command) {
	p.Multi.Ops, p.Items = append(p.Multi.Ops, c), append(p.Items, item)
}

// add adds the operations for an item. A znode whose state is a condition must still have its version.
func (p *MultiPlan) add(i int) (code state.Code, reason string) {
	it, version := &p.edit.Items[i], int32(-1)
	z := p.find(it.Name)
	if it.If == command.IfUnchanged {
		version = z.Version
	}
	switch {
	case z.Denied && (it.If == command.IfUnchanged || it.IsRaise()):
		return state.NoAuth, ""
	case it.IsRaise():
		return p.raise(i, z)
	case it.Counter > 0 && z.Counter >= it.Counter:
		return state.Changed, ""
	case it.If == command.IfAbsent && z.Exists,
		it.If == command.IfUnchanged && (!z.Exists || p.parents[it.Name] != nil || z.Mzxid != it.Changed || z.Aversion != it.Aversion):
		return state.Changed, ""
	case needsItem(it) && !z.Exists:
		return state.NoNode, ""
	case it.If == command.IfMissing && z.Exists, it.Remove && !z.Exists:
		return state.OK, ""
	case it.Remove:
		p.after[it.Name] = Znode{}
		p.op(i, &command.Delete{Path: it.Name, Version: version})
		return state.OK, ""
	case !z.Exists:
		return p.create(i, it)
	case !it.KeepData:
		z.HasValue = z.HasValue || len(it.Data) > 0
		p.after[it.Name] = z
		p.op(i, &command.SetData{Path: it.Name, Data: it.Data, Version: version})
	case len(p.edit.Items) > 1:
		p.op(i, &command.Check{Path: it.Name, Version: version})
	}
	if c := p.parents[it.Name]; c != nil {
		setKind(c, it)
	}
	if len(it.ACL) > 0 && !slices.Equal(it.ACL, z.ACL) {
		z.ACL, p.NewACLs = it.ACL, append(p.NewACLs, i)
		p.after[it.Name] = z
	}
	return state.OK, ""
}

// create adds the creation of a znode and of its missing parents. They get the ACL of the first one above that exists,
// if the item has none.
func (p *MultiPlan) create(i int, it *command.EditItem) (code state.Code, reason string) {
	var missing []string
	above := state.ParentOf(it.Name)
	for ; above != "/" && !p.find(above).Exists; above = state.ParentOf(above) {
		missing = append(missing, above)
	}
	acl := p.find(above).ACL
	switch {
	case len(missing) > 0 && p.edit.Parents == command.NodeKeep:
		return state.NoNode, "parent does not exist"
	case acl == nil && (len(it.ACL) == 0 || len(missing) > 0):
		return state.BadArguments, "you may not see the ACL of " + above + ", which it would get: name one with --acl"
	}
	for _, path := range slices.Backward(missing) {
		p.after[path] = Znode{Exists: true, ACL: acl}
		p.parents[path] = &command.Create{Path: path, Data: []byte{}, ACL: acl, TTL: command.NoTTL}
		p.createOne(i, p.parents[path])
	}
	c := &command.Create{Path: it.Name, Data: it.Data, ACL: acl, TTL: command.NoTTL}
	if len(it.ACL) > 0 {
		c.ACL = it.ACL
	}
	setKind(c, it)
	p.after[it.Name] = Znode{
		Exists: true, ACL: c.ACL,
		IsContainer: it.Kind == command.NodeContainer, HasTTL: it.Kind == command.NodeTTL, HasValue: len(it.Data) > 0,
	}
	p.createOne(i, c)
	return state.OK, ""
}

func (p *MultiPlan) createOne(i int, c *command.Create) {
	parent := p.find(state.ParentOf(c.Path))
	parent.Counter++
	p.after[state.ParentOf(c.Path)] = parent
	p.op(i, c)
}

const (
	// raiseMax limits by how much a sequence counter is raised. Each number costs the ZooKeeper two operations.
	raiseMax = 1_000_000
	// raiseBytesMax limits these operations in one multi: a ZooKeeper keeps its last 500 transactions in memory.
	// raisePairBytes is the size of two without their paths.
	raiseBytesMax, raisePairBytes = 16 << 10, 70
)

// raise raises a sequence counter. A ZooKeeper has no request for that, so it creates and deletes a child.
func (p *MultiPlan) raise(i int, z Znode) (code state.Code, reason string) {
	it := &p.edit.Items[i]
	if !z.Exists {
		return state.OK, ""
	}
	if z.IsContainer && z.Counter == 0 && p.endsValue(it.Name) {
		return state.BadArguments, "the ZooKeeper would end the empty container, and a value with it"
	}
	if it.Counter-z.Counter > raiseMax {
		return state.BadArguments, "the sequence counter at a ZooKeeper is raised by at most a million"
	}
	child := strings.TrimSuffix(it.Name, "/") + "/" + state.CounterChild
	acl := []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}
	for range it.Counter - z.Counter {
		if p.raiseBytes > raiseBytesMax {
			p.RaisesMore = true
			break
		}
		p.raiseBytes += raisePairBytes + 2*len(child)
		p.createOne(i, &command.Create{Path: child, Data: []byte{}, ACL: acl, TTL: command.NoTTL})
		p.op(i, &command.Delete{Path: child, Version: -1})
	}
	return state.OK, ""
}

// endsValue reports whether a value may be lost with a znode: its own, or that of a parent that ends without children.
func (p *MultiPlan) endsValue(path string) bool {
	z := p.find(path)
	return path != "/" && (z.IsContainer || z.HasTTL) && (z.HasValue || p.endsValue(state.ParentOf(path)))
}

func setKind(c *command.Create, it *command.EditItem) {
	switch it.Kind {
	case command.NodeContainer:
		c.Flags = command.FlagContainer
	case command.NodeTTL:
		c.Flags, c.TTL = command.FlagTTL, it.TTL
	}
}
