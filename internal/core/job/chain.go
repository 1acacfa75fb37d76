package job

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// openParent is a znode below which the walk may still find more znodes. Plan.chain has them from the top down: each
// name begins with the one before it.
type openParent struct {
	name   string
	state  parentState
	change change
	// keepsChild says that something below a znode that is to be removed stays. Then the znode stays too.
	keepsChild bool
}

// parentState says what a Plan does with an openParent.
type parentState uint8

const (
	// parentBlocked: it could not be created, so nothing can be created below it.
	parentBlocked parentState = iota
	// parentOnDemand: it is created with its first child. An implicit znode would not last without one.
	parentOnDemand
	// parentMade: it was on demand, and a child has come.
	parentMade
	// parentToRemove: it is removed after everything below it.
	parentToRemove
)

// isBelow says whether path is below top.
func isBelow(path, top string) bool {
	if top == "/" {
		return path != top
	}
	return len(path) > len(top) && path[len(top)] == '/' && strings.HasPrefix(path, top)
}

// push adds a znode to the chain. A key is not added, because nothing depends on it.
func (p *Plan) push(l openParent, node bool) {
	if node {
		p.chain = append(p.chain, l)
	}
}

// leaveTo takes those znodes off the chain below which name cannot be, and plans the removal of those that are to go.
// The empty name ends the walk.
func (p *Plan) leaveTo(name string) {
	for _, r := range p.counters.Leave(name) {
		p.add(change{item: command.EditItem{Node: true, Name: p.job.Target(r.Name), Counter: r.To}, isImplied: !r.IsAlone})
	}
	for n := len(p.chain) - 1; n >= 0 && !strings.HasPrefix(name, p.chain[n].name); n-- {
		l := p.chain[n]
		p.chain = p.chain[:n]
		switch {
		case l.state != parentToRemove:
		case l.keepsChild:
			p.skip(Skipped{Name: l.name, Why: HasChildren})
			p.markKept(l.name)
		default:
			p.batch = append(p.batch, l.change)
			p.bytes += len(l.name)
		}
	}
}

// markKept notes in the nearest open parent that the znode called name stays.
func (p *Plan) markKept(name string) {
	for i := len(p.chain) - 1; i >= 0; i-- {
		if isBelow(name, p.chain[i].name) {
			p.chain[i].keepsChild = true
			return
		}
	}
}

// makeParents creates the parents on demand above a znode. It returns false if the znode cannot be created there.
func (p *Plan) makeParents(name string) bool {
	for i := range p.chain {
		l := &p.chain[i]
		switch {
		case !isBelow(name, l.name):
		case l.state == parentBlocked:
			return false
		case l.state == parentOnDemand:
			if l.state = parentMade; p.job.SeenSeq > 0 {
				p.job.Parents[strings.Clone(l.name)] = true
			}
			l.change.parentCounter = p.counters.Created(l.name)
			p.batch = append(p.batch, l.change)
		}
	}
	return true
}

// prepareUndo is for an item that an undo creates. A parent of it may have gone after the command, such as a container.
func (p *Plan) prepareUndo(it *state.Item) {
	p.openMissingParents(it.Name)
	if it.Stat.Counter() != 0 && !it.Implicit {
		p.job.Parents[strings.Clone(it.Name)] = false
	}
}

// openMissingParents adds the parents of a path to the chain that existed at the restored state and are gone now. Each
// is created if something below it is.
func (p *Plan) openMissingParents(path string) {
	for i := 1; p.job.Subtree.Node && i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if _, isPlanned := p.job.Parents[path[:i]]; isPlanned {
			continue
		}
		at, isOpen := slices.BinarySearchFunc(p.chain, i, func(l openParent, length int) int { return len(l.name) - length })
		if _, code := p.seen.Item(path[:i], true); isOpen || code != state.NoNode {
			continue
		}
		it, code := p.formerParent(path[:i])
		if code != state.OK || it.Owner != 0 {
			p.chain = slices.Insert(p.chain, at, openParent{name: path[:i], state: parentBlocked})
			return
		}
		c := change{creates: true, item: it.EditItem(), is: &it}
		if c.item.If = command.IfMissing; i >= len(p.job.Subtree.Name) {
			c.item.If = command.IfAbsent
		}
		p.counters.Open(Raise{Name: it.Name, To: max(it.Stat.Counter(), p.seen.LastCounter(&it))})
		p.chain = slices.Insert(p.chain, at, openParent{name: path[:i], state: parentOnDemand, change: c})
	}
}

// pushImplicit plans to create an implicit znode with its first child. In an undo, the command may have made it
// implicit.
func (p *Plan) pushImplicit(it *state.Item, c change) {
	l := openParent{name: it.Name, state: parentOnDemand}
	if len(p.job.Spans) > 1 {
		if was, code := p.formerParent(it.Name); code == state.OK {
			c.is, c.item = &was, was.EditItem()
			c.item.If = command.IfAbsent
		} else if !isPlaceholder(it) {
			l.state = parentBlocked
		}
	}
	l.change = p.detach(c)
	p.push(l, true)
}

// formerParent returns what a missing parent becomes. It takes back the earlier spans of an undo, as far as nobody else
// has changed the parent since.
func (p *Plan) formerParent(path string) (state.Item, state.Code) {
	it, code := p.source.Item(path, true)
	if code != state.OK || len(path) < len(p.job.Subtree.Name) {
		return it, code
	}
	for _, s := range slices.Backward(p.job.Spans) {
		if it.Seq < s.First {
			continue
		}
		left, code := p.znodeAfter(s.Last, path)
		found, other := p.znodeAfter(s.First-1, path)
		switch code = cmp.Or(code, other); {
		case code == state.NoNode, code == state.OK && !it.IsSameWrite(&left):
			return it, state.OK
		case code != state.OK:
			return it, code
		case it.Stat.Aversion == left.Stat.Aversion, !staysClosed(&found, &it):
			it = found
		default: // Another client has narrowed the ACL.
			it.Data, it.Stat.Mzxid, it.Container, it.TTLMS = found.Data, found.Stat.Mzxid, found.Container, found.TTLMS
		}
	}
	return it, state.OK
}

func (p *Plan) znodeAfter(seq uint64, path string) (state.Item, state.Code) {
	then, code := p.source.After(seq, true)
	if code != state.OK {
		return state.Item{}, code
	}
	return then.Item(path, true)
}
