package state

import (
	"cmp"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ChangeKind says how an item has changed.
type ChangeKind uint8

// The kinds. A znode does not change when its children come or go.
const (
	unchanged ChangeKind = iota
	Created
	Written
	Removed
	AccessChanged // the access list alone
)

// ItemChange is one change of an item, for people.
type ItemChange struct {
	// Item is the item after the change. For a removed item it has the name, Seq, By and ChangedMS.
	Item
	Kind ChangeKind
	// Command is the sequence number of the first change that the same command made. Seq is that of this change.
	Command uint64
	// HadOwner says that a removed item had a session or lease. It is false if that is not known any more.
	HadOwner bool
}

// ChangeQuery says which changes Browser.Changes reports.
type ChangeQuery struct {
	Subtree
	// Before is the sequence number of a change. Only older changes are reported; 0 is for all.
	Before uint64
	// After is the sequence number of a change. Only newer changes are reported.
	After uint64
	// Only selects among these changes. The others cost little.
	Only ChangeSelection
	// Stop is asked between the steps of a walk through a whole Subtree. If it returns true, the walk ends.
	// It may be nil.
	Stop func() bool
}

// Changes calls fn with the changes of a Subtree, newest first, until fn returns false. For a single item, the last
// change may be older than the history: it is the one that is in force where the history begins. Changes of a znode are
// reported if the caller may read it by the access list of that time and by the latest one.
//
// The ItemChange is reused for the next call. Changes lets the machine run between steps. Codes are those of a Range.
func (b Browser) Changes(t ChangeQuery, fn func(*ItemChange) bool) Code {
	v := b.view
	if code := v.mayBrowseAll(b.caller, &t.Subtree); code != OK {
		return code
	}
	if t.Before > 0 {
		v.seq = min(v.seq, t.Before-1)
	}
	v.isOld = true
	w := changeWalk{browseWalk: browseWalk{view: v, caller: b.caller, steps: v.stepper()}, query: t, fn: fn}
	switch {
	case t.Node && t.Deep:
		walkLogBack(&w, treeOf(v.m), w.selectsNode, w.reportNode)
	case t.Node:
		if latest := treeOf(v.m).Get(t.Name); latest != nil && !w.allows(w.guardsOf(latest)[2]) {
			return NoAuth
		}
		walkVersions(&w, treeOf(v.m), w.reportNode)
	case t.Deep:
		walkLogBack(&w, plainOf(v.m), w.selectsKey, w.reportKey)
	default:
		walkVersions(&w, plainOf(v.m), w.reportKey)
	}
	return OK
}

// changeWalk is one walk of Changes or ChangesAfter.
type changeWalk struct {
	browseWalk
	query  ChangeQuery
	fn     func(*ItemChange) bool
	change ItemChange
	// command is the first change of the command that was reported last. Its known changes end at upTo.
	command, upTo uint64
}

// walkVersions goes through the versions of one item, newest first, down to the one that is in force at the floor.
func walkVersions[R any](w *changeWalk, sp *mvcc.Space[R], tell func(k, before *mvcc.Version[R]) bool) {
	for k := back(sp, sp.Get(w.query.Name), w.view.seq, &w.steps); k != nil; k = k.Prev() {
		w.steps.step(0)
		if k.Seq() <= w.query.After {
			return
		}
		if sp.IsBelowFloor(k) {
			if !k.Deleted() {
				tell(k, nil)
			}
			return
		}
		if !tell(k, k.Prev()) {
			return
		}
	}
}

// walkLogBack goes through the change log, newest first, down to the floor.
func walkLogBack[R any](w *changeWalk, sp *mvcc.Space[R], selects func(k *mvcc.Version[R]) bool, tell func(k, before *mvcc.Version[R]) bool) {
	below := w.query.prefix()
	for at, more := w.view.seq, true; more && (w.query.Stop == nil || !w.query.Stop()); w.steps.yieldIfDue() {
		var found *mvcc.Version[R]
		more = false
		mvcc.ChangesBack(sp, at, func(k *mvcc.Version[R]) bool {
			if sp.IsBelowFloor(k) || k.Seq() <= w.query.After {
				return false
			}
			if more = w.steps.due(); more {
				return false
			}
			w.steps.count(0)
			at = k.Seq() - 1
			if name := k.Key(); (name == w.query.Name || strings.HasPrefix(name, below)) && w.query.Only.reaches(below, name) && selects(k) {
				found, more = k, true
			}
			return found == nil
		})
		if found != nil && !tell(found, found.Prev()) { // outside of the iteration, because it may yield
			return
		}
	}
}

// reportKey reports a change of a plain key.
func (w *changeWalk) reportKey(k, _ *plainVersion) bool {
	w.change.Item, w.change.Kind, w.change.HadOwner = w.view.plainItem(k), keyChangeKind(k), keyHadOwner(k)
	return w.report()
}

// keyChangeKind says how a version of a plain key differs from the one before.
func keyChangeKind(k *plainVersion) ChangeKind {
	switch {
	case k.Deleted():
		return Removed
	case k.Record.version == 1:
		return Created
	}
	return Written
}

// reportNode reports a change of a znode.
func (w *changeWalk) reportNode(k, before *treeVersion) bool {
	path := k.Key()
	if w.change.Kind = changeKindOf(k, before); w.change.Kind == unchanged ||
		inSystem(path) && !inSystem(w.query.Name) || !w.mayRead(k) || !w.mayList(w.query.Name, path, k.Seq()) {
		return true
	}
	if w.change.Item = (Item{Name: path, Node: true, Seq: k.Seq(), By: w.view.m.authors.name(k.Author()), Revision: k.Rev}); w.change.Kind != Removed {
		w.change.Item = w.nodeItem(k)
	}
	w.change.ChangedMS, w.change.HadOwner = w.nodeChangedAt(k, w.change.Kind), nodeHadOwner(k)
	return w.report()
}

// nodeChangedAt returns the time of a change of a znode. The znode knows only when its value was written.
func (w *changeWalk) nodeChangedAt(k *treeVersion, kind ChangeKind) int64 {
	if kind == Removed || kind == AccessChanged {
		return w.view.changedAt(k.Seq())
	}
	return k.Record.mtime
}

// changeKindOf says how a version of a znode differs from the one before. before is nil if k is the first version, or
// the oldest one left.
func changeKindOf(k, before *treeVersion) ChangeKind {
	z := &k.Record
	switch {
	case k.Deleted():
		return Removed
	case before == nil && (z.czxid != z.mzxid || z.aversion > 0):
		return Written
	case before.Live() == nil:
		return Created
	}
	return z.changeSince(&before.Record)
}

// changeSince is changeKindOf for two live versions.
func (z *znode) changeSince(before *znode) ChangeKind {
	switch {
	case z.mzxid != before.mzxid || z.version != before.version:
		return Written
	case z.aversion != before.aversion:
		return AccessChanged
	}
	return unchanged
}

// report fills in the command and reports the change, if it is selected.
func (w *changeWalk) report() bool {
	if w.query.Only != (ChangeSelection{}) && !w.query.Only.Has(&w.query.Subtree, &w.change) {
		return true
	}
	if seq := w.change.Seq; seq < w.command || seq > w.upTo {
		w.command, w.upTo = cmp.Or(w.view.firstOfCommand(seq, &w.steps), seq), seq
	}
	w.change.Command = w.command
	return w.fn(&w.change)
}
