package state

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ChangesAfter calls fn with the changes of a Subtree after the one with a sequence number, oldest first, until fn
// returns false. Otherwise it is like Changes. It returns the number from which the next call continues. The code is
// Compacted if changes may be missing. So a caller that waits for further changes keeps the number pinned.
func (b Browser) ChangesAfter(e Subtree, number uint64, fn func(*ItemChange) bool) (reached uint64, code Code) {
	v := b.view
	if code := v.mayBrowseAll(b.caller, &e); code != OK {
		return number, code
	}
	v.isOld = true // for items that were deleted since, too
	w := changeWalk{browseWalk: browseWalk{view: v, caller: b.caller, steps: v.stepper()}, query: ChangeQuery{Subtree: e}, fn: fn}
	if e.Node {
		return walkLog(&w, treeOf(v.m), number, w.reportNode)
	}
	return walkLog(&w, plainOf(v.m), number, w.reportKey)
}

// EachChanged calls fn for each version of a znode or plain key after a sequence number, with the session or lease of
// that version. It checks no permissions, reads no values, and calls Yield between steps. It returns false if versions
// may be missing.
func (v View) EachChanged(after uint64, fn func(name string, node bool, owner int64)) (complete bool) {
	w := changeWalk{browseWalk: browseWalk{view: v, steps: v.stepper()}, query: ChangeQuery{Subtree: Subtree{Deep: true}}}
	_, znodes := walkLog(&w, treeOf(v.m), after, func(k, _ *treeVersion) bool { fn(k.Key(), true, k.Record.owner); return true })
	_, keys := walkLog(&w, plainOf(v.m), after, func(k, _ *plainVersion) bool { fn(k.Key(), false, k.Record.lease); return true })
	return znodes == OK && keys == OK
}

// walkLog goes through the change log, oldest first, up to the view.
func walkLog[R any](w *changeWalk, sp *mvcc.Space[R], at uint64, tell func(k, before *mvcc.Version[R]) bool) (reached uint64, code Code) {
	below := w.query.prefix()
	for more := true; more; w.steps.yieldIfDue() {
		if !sp.CanRead(at) {
			return at, Compacted
		}
		var found *mvcc.Version[R]
		more = false
		sp.ChangesAfter(at, func(k *mvcc.Version[R]) bool {
			if k.Seq() > w.view.seq {
				return false
			}
			if more = w.steps.due(); more {
				return false
			}
			w.steps.count(0)
			if at = k.Seq(); at == w.upTo+1 && !k.First() && w.view.m.hasAuthor(at) {
				w.upTo = at // another change of the command that was reported last, which may have any number of them
			}
			if k.Key() == w.query.Name || w.query.Deep && strings.HasPrefix(k.Key(), below) {
				found, more = k, true
			}
			return found == nil
		})
		if found != nil && !tell(found, found.Prev()) { // outside of the iteration, because it may yield
			return at, OK
		}
	}
	return max(at, w.view.seq), OK
}
