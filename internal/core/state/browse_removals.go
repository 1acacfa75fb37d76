package state

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Removals has the access lists with which znodes were removed.
//
// The latest list of a znode decides who may read its past. A state of the past does not have that list if the znode
// got another one later, and the present state does not have it if it has forgotten the znode. So it is looked up in
// the states in between. A znode whose list is not found is only for callers that pass every list.
type Removals map[Life]*accessList

// Life is a znode from its creation to its removal.
type Life struct {
	path  string
	czxid int64
}

// NeedsRemovals reports whether Past needs Removals for a state. It does not if no znode has got another list since, or
// if the caller passes every list.
func (b Browser) NeedsRemovals(past View) bool {
	return b.view.m.acls.changedSeq > past.seq && !b.view.m.allows(b.caller, nil, 0)
}

// Unknown returns the znodes that a Browser from Past has at its end, and whose latest list is not known. It looks at a
// Subtree down to a depth, or all of it for 0, and at the parents. Removals that the present state still has go into
// the Removals, because it may forget them.
func (b Browser) Unknown(e Subtree, depth int) (lives []Life) {
	v, p := b.view, b.view.stepper()
	check := func(newest *treeVersion) {
		if newest.Live() == nil {
			return
		}
		today := treeOf(v.latest()).Get(newest.Key())
		last := v.latest().lastOfLife(today, newest.Seq(), newest.Record.czxid)
		if last != nil && last == today || v.removals[Life{newest.Key(), newest.Record.czxid}] != nil {
			return
		}
		if last != nil {
			v.removals[lifeOf(newest)] = last.Record.acl
			return
		}
		lives = append(lives, lifeOf(newest))
	}
	for path := e.Name; strings.LastIndexByte(path, '/') >= 0 && path != rootPath; path = ParentOf(path) {
		check(treeOf(v.m).Get(path))
	}
	if e.Deep {
		walkPrefix(treeOf(v.m), prefixWalk{prefix: e.prefix(), next: e.prefix(), depth: depth}, &p, func(newest *treeVersion, cut int) (there, on bool) {
			if cut == 0 {
				check(newest)
			}
			return true, true
		})
	}
	return lives
}

// Find adds the lists of those znodes whose removal a state of the past has. It returns the others: those that were
// removed before the history of that state, and those that were removed after its end.
func (r Removals) Find(past View, lives []Life) (earlier, later []Life) {
	for _, l := range lives {
		var next *treeVersion
		k := treeOf(past.m).Get(l.path)
		for k != nil && (k.Deleted() || k.Record.czxid != l.czxid) {
			next, k = k, k.Prev()
		}
		switch {
		case k == nil:
			earlier = append(earlier, l)
		case next == nil:
			later = append(later, l)
		default:
			r[l] = k.Record.acl
		}
	}
	return earlier, later
}

// AddAll adds the lists of the znodes of a Subtree that a state of the past has at its beginning, and then removes. A
// walk from state to older state saves their search that way.
func (r Removals) AddAll(past View, e Subtree) {
	tree, floor, below, p := treeOf(past.m), past.m.floorSeq(true), e.prefix(), past.stepper()
	mvcc.ChangesBack(tree, past.seq, func(k *treeVersion) bool {
		if last := k.Prev().Live(); k.Deleted() && last != nil && (k.Key() == e.Name || e.Deep && strings.HasPrefix(k.Key(), below)) {
			if first := versionAt(tree, last, floor, &p); first != nil && first.Record.czxid == last.Record.czxid {
				r[lifeOf(last)] = last.Record.acl
			}
		}
		return k.Seq() > floor
	})
}

// lastList returns the latest access list of a znode that the present state has forgotten. newest is its newest version
// in a state of the past.
func (r Removals) lastList(newest *treeVersion) *accessList {
	if r == nil {
		return newest.Record.acl
	}
	if list := r[Life{newest.Key(), newest.Record.czxid}]; list != nil {
		return list
	}
	return &accessList{}
}

// lifeOf returns the Life of a version. It does not keep the memory of the machine.
func lifeOf(k *treeVersion) Life { return Life{strings.Clone(k.Key()), k.Record.czxid} }
