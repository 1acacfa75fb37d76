package job

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// reconcile compares a difference of an undo with the state that its plan has seen. It reports whether the item still
// needs the undo. It does not if it is back already, or if somebody has changed it since.
func (p *Plan) reconcile(d *state.Difference) bool {
	if (d.Was == nil) != (p.pass == passRemove) {
		return false
	}
	if d.Was.IsSameWrite(d.Is) && d.Was.Denied { // It stands for its subtree, which the walk does not enter.
		return p.job.Subtree.Deep && p.begin.HasChangesBelow(d.Was.Name, p.job.SourceSeq)
	}
	seen, isEqual := p.seen.CompareItem(cmp.Or(d.Was, d.Is))
	if seen.Is == nil && p.job.Parents[d.Item().Name] { // The undo of a later span has brought it back.
		return false
	}
	isBack := seen.Is == nil
	if d.Was != nil {
		isBack = isEqual || seen.OnlyCounter
	}
	if !isBack && (d.Is == nil && seen.Is == nil || d.Is.IsSameWrite(seen.Is) || d.Item().Denied) {
		return true
	}
	if d.Was != nil && d.Is != nil && seen.Is == nil && isReaped(d.Is) && !isSameKind(d.Was, d.Is) { // It has ended because of its new kind.
		d.Is = nil
		return true
	}
	if d.Is == nil && isPlaceholder(seen.Is) && !d.Was.Implicit && staysClosed(seen.Is, d.Was) {
		d.Is = seen.Is
		return true
	}
	if d.Was != nil && seen.Is != nil && !seen.Is.Denied {
		p.counters.Open(Raise{Name: d.Was.Name, From: seen.Is.Stat.Counter(), To: d.Was.Stat.Counter(), IsAlone: true})
	}
	if was, is := d.Was, seen.Is; was != nil && is != nil && was.Stat.Counter() > 0 && isReaped(is) && !isReaped(was) {
		p.skip(Skipped{Name: was.Name, Why: Reaped})
	} else if !isBack && d.Is == nil && was.Node && was.Owner == 0 {
		p.skip(Skipped{Name: was.Name, Why: WhyTaken(was.Name)})
	} else if !isBack {
		p.skip(Skipped{Name: d.Item().Name, Why: Changed})
	}
	return false
}

// isPlaceholder reports whether a znode only exists because an etcd client has put a key below it.
func isPlaceholder(it *state.Item) bool {
	return it != nil && it.Implicit && it.Stat.Version == 0 && it.Stat.Aversion == 0
}

// staysClosed reports whether it is sure that a znode opens to nobody if it gets the ACL of another one.
func staysClosed(it, other *state.Item) bool {
	acl := it.EditItem().ACL
	return !slices.ContainsFunc(other.EditItem().ACL, func(a command.ACL) bool {
		for _, b := range acl {
			if b.Scheme == a.Scheme && b.ID == a.ID || b.Scheme == "world" {
				a.Perms &^= b.Perms
			}
		}
		return a.Perms != 0
	})
}

func isReaped(it *state.Item) bool { return it.Container || it.Implicit || it.TTLMS != 0 }

func isSameKind(a, b *state.Item) bool {
	return a.Container == b.Container && a.Implicit == b.Implicit && a.TTLMS == b.TTLMS
}

// staysPersistent reports whether an undo would end a znode by making it a container again.
func (p *Plan) staysPersistent(wanted *state.Item) bool {
	if p.job.SeenSeq == 0 || !wanted.Container || wanted.Stat.Counter() > 0 || p.seen.HoldsContainers() {
		return false
	}
	now, code := p.seen.Item(wanted.Name, true)
	return code == state.OK && !now.Container && now.Stat.Counter() > 0
}
