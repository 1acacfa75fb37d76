package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Subtree is an item, alone or with everything below it. Below the key foo are the keys that begin with foo/. Below a
// key that ends with a slash, and below the empty key, are the keys that begin with it. /zookeeper and what is below it
// belong to the system: only a Subtree that begins there has them.
type Subtree struct {
	Name string
	Node bool
	// Deep adds what is below the item.
	Deep bool
	// From is the name at which a walk begins; empty for the first. To continue a walk, use NextFrom of the last Item.
	From string
}

// Difference is an item that differs between two states. Was or Is is nil if the item did not exist.
type Difference struct {
	Was, Is *Item
	// OnlyCounter says that nothing differs except that Is has a lower sequence counter.
	OnlyCounter bool
}

// Item returns Is, or Was if there is no Is.
func (d *Difference) Item() *Item { return cmp.Or(d.Is, d.Was) }

// Differences calls fn for each item of a Subtree that differs from its state at the sequence number then, in byte
// order, until fn returns false. Keep then pinned. At 0 nothing existed.
//
// Items differ in their data, access list, kind or owner. One that was deleted and created again with the same content
// differs only if its sequence counter is lower. A znode that the caller may not read is always reported, as Denied:
// otherwise the caller would learn whether it has changed. The Difference is reused for the next call.
//
// Differences takes one pass over the index, in which items that were not written since cost next to nothing. It lets
// the machine run between steps. Codes are those of a Range; Compacted says that versions that it needs were freed.
func (b Browser) Differences(e Subtree, then uint64, fn func(*Difference) bool) Code {
	v := b.view
	if code := v.mayBrowseAll(b.caller, &e); code != OK {
		return code
	}
	v.isOld = true // for items that were deleted since, too
	d := diffWalk{browseWalk: browseWalk{view: v, caller: b.caller, steps: v.stepper()}, extent: e, then: then, fn: fn}
	if e.Node {
		walkDifferences(&d, treeOf(v.m), d.skipsNode, d.compareNode)
		return cmp.Or(d.cut, checkHistory(treeOf(v.m), v.seq, then))
	}
	walkDifferences(&d, plainOf(v.m), d.skipsKey, d.compareKey)
	return checkHistory(plainOf(v.m), v.seq, then)
}

// OfMachine returns a Browser of the state of another machine, which must not change. It shows everything, and its
// walks let the machine of b run.
func (b Browser) OfMachine(v View) Browser {
	v.Yield = b.view.Yield
	return Browser{v, &command.Caller{Protocol: command.Internal}}
}

// CompareItem returns the Difference between an item of another Browser and the item with its name here. none says that
// there is no difference.
func (b Browser) CompareItem(was *Item) (d Difference, none bool) {
	is, code := b.Item(was.Name, was.Node)
	switch {
	case code == OK:
		d.Is = &is
	case code != NoNode && code != KeyNotFound:
		d.Is = &Item{Name: was.Name, Node: was.Node, Denied: true}
	}
	d.Was = was
	p := b.view.stepper()
	none = d.isEmpty(&p)
	return d, none
}

// DifferencesFrom is Differences for a state that another machine has. It compares a limited number of items, and
// returns the From with which the next call continues; empty at the end.
func (b Browser) DifferencesFrom(then Browser, e Subtree, fn func(*Difference) bool) (next string, code Code) {
	was, wasCode := then.firstItems(e)
	is, isCode := b.firstItems(e)
	if code = cmp.Or(wasCode, isCode); code != OK {
		return "", code
	}
	wasCut, isCut, p := len(was) == compareItems, len(is) == compareItems, b.view.stepper()
	for len(was)+len(is) > 0 {
		var d Difference
		switch { // An item that one side does not list may be there, and hidden.
		case len(is) == 0 || len(was) > 0 && was[0].Name < is[0].Name:
			d, _ = b.CompareItem(&was[0])
			was = was[1:]
		case len(was) == 0 || is[0].Name < was[0].Name:
			d, _ = then.CompareItem(&is[0])
			d.Was, d.Is, is = d.Is, d.Was, is[1:]
		default:
			d, was, is = Difference{Was: &was[0], Is: &is[0]}, was[1:], is[1:]
		}
		if !d.isEmpty(&p) && !fn(&d) || wasCut && len(was) == 0 || isCut && len(is) == 0 {
			return d.Item().NextFrom(), OK
		}
	}
	return "", OK
}

// compareItems is how many items of each state DifferencesFrom reads.
const compareItems = 256

// firstItems returns the first items of a Subtree, at most compareItems.
func (b Browser) firstItems(e Subtree) (items []Item, code Code) {
	items = make([]Item, 0, compareItems)
	code = b.Differences(e, 0, func(d *Difference) bool {
		items = append(items, *d.Is)
		return len(items) < compareItems
	})
	return items, code
}

// mayBrowseAll is mayBrowse for a Subtree.
func (v View) mayBrowseAll(c *command.Caller, e *Subtree) Code {
	code := v.mayBrowse(c, e.Name, "", e.Node)
	if code != OK || !e.Deep {
		return code
	}
	below := e.prefix()
	return v.mayBrowse(c, below, cmp.Or(mountAt(below).end, fromKey), e.Node)
}

// checkHistory returns Compacted if a walk that read two sequence numbers may have missed something. That happens on a
// member that was sent a snapshot meanwhile: the snapshot lacks pinned versions.
func checkHistory[R any](sp *mvcc.Space[R], seq, then uint64) Code {
	if !sp.CanRead(seq) || then > 0 && !sp.CanRead(then) {
		return Compacted
	}
	return OK
}

// prefix returns the beginning of the names of all items below.
func (e *Subtree) prefix() string {
	if strings.HasSuffix(e.Name, "/") || e.Name == "" {
		return e.Name
	}
	return e.Name + "/"
}

// inSystem says whether a path is that of /zookeeper or below.
func inSystem(path string) bool { return path == systemPath || strings.HasPrefix(path, systemPath+"/") }

// diffWalk is one walk of Differences.
type diffWalk struct {
	browseWalk
	extent Subtree
	then   uint64
	fn     func(*Difference) bool

	was, is Item
}

// walkDifferences calls compare with the newest version of each name of the Subtree, except those that skips returns
// true for.
func walkDifferences[R any](d *diffWalk, sp *mvcc.Space[R], skips, compare func(newest *mvcc.Version[R]) bool) {
	e, below := &d.extent, d.extent.prefix()
	if own := sp.Get(e.Name); own != nil && e.From == "" && !skips(own) && !compare(own) || !e.Deep {
		return
	}
	walkPrefix(sp, prefixWalk{prefix: below, next: max(below, e.From, e.Name+"\x00")}, &d.steps, func(newest *mvcc.Version[R], _ int) (there, on bool) {
		return true, skips(newest) || compare(newest)
	})
}

// skipsKey says that a plain key was not written since, so there is nothing to report.
func (d *diffWalk) skipsKey(newest *plainVersion) bool { return newest.Seq() <= d.then }

// skipsNode says the same of a znode. One that exists and that the caller may not read is not skipped.
func (d *diffWalk) skipsNode(newest *treeVersion) bool {
	if inSystem(newest.Key()) && !inSystem(d.extent.Name) {
		return true
	}
	return newest.Seq() <= d.then && (newest.Deleted() || d.allows(newest.Record.acl))
}

// compareKey compares a plain key.
func (d *diffWalk) compareKey(newest *plainVersion) bool {
	was, is := versionsAt(plainOf(d.view.m), newest, d.then, d.view.seq, &d.steps)
	found := Difference{}
	if was != nil {
		d.was, found.Was = d.view.plainItem(was), &d.was
	}
	if is != nil {
		d.is, found.Is = d.view.plainItem(is), &d.is
	}
	return found.isEmpty(&d.steps) || d.fn(&found)
}

// compareNode compares a znode. Of one that the caller may not read it reports the name, as Items does. If the caller
// may know the name in one of the two states, both are reported: code that acts on a Difference must not take a hidden
// znode for a missing one.
func (d *diffWalk) compareNode(newest *treeVersion) bool {
	was, is := versionsAt(treeOf(d.view.m), newest, d.then, d.view.seq, &d.steps)
	found, named := Difference{}, false
	if was != nil {
		d.was, found.Was = d.nodeItem(was), &d.was
		named = d.mayList(d.extent.Name, d.was.Name, d.then)
	}
	if is != nil {
		d.is, found.Is = d.nodeItem(is), &d.is
		named = named || d.mayList(d.extent.Name, d.is.Name, d.view.seq)
	}
	return !named || found.isEmpty(&d.steps) || d.fn(&found)
}

// versionsAt returns the versions of a name at two sequence numbers, of which then is not above now; nil where the name
// did not exist.
func versionsAt[R any](sp *mvcc.Space[R], newest *mvcc.Version[R], then, now uint64, p *stepper) (was, is *mvcc.Version[R]) {
	v := back(sp, newest, now, p)
	if then > 0 {
		was = versionAt(sp, v, then, p)
	}
	is = v.Live()
	return was, is
}

// isEmpty says that both items are equal. It sets OnlyCounter.
func (d *Difference) isEmpty(p *stepper) bool {
	if d.Was == nil || d.Is == nil {
		return d.Was == d.Is
	}
	isEqual := !d.Was.Denied && !d.Is.Denied && d.Was.equals(d.Is, p)
	d.OnlyCounter = isEqual && d.Is.Stat.Counter() < d.Was.Stat.Counter()
	return isEqual && !d.OnlyCounter
}

// equals says whether two items of one name are equal, except for their Stats and counters. If only metadata has
// changed, both versions share their data, which need not be compared.
func (it *Item) equals(other *Item, p *stepper) bool {
	if it.Owner != other.Owner || it.Container != other.Container || it.Implicit != other.Implicit ||
		it.TTLMS != other.TTLMS || (it.Data == nil) != (other.Data == nil) {
		return false
	}
	if it.list != other.list && !slices.Equal(it.list.entries, other.list.entries) {
		return false
	}
	if len(it.Data) != len(other.Data) || len(it.Data) > 0 && &it.Data[0] == &other.Data[0] {
		return len(it.Data) == len(other.Data)
	}
	p.step(len(it.Data))
	return bytes.Equal(it.Data, other.Data)
}
