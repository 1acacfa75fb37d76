package state

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// MayWalk reports whether the roles of the caller let it read a whole scope.
func (b Browser) MayWalk(s Scope) bool {
	prefix := s.prefixWalk().prefix
	return b.view.mayBrowse(b.caller, prefix, cmp.Or(mountAt(prefix).end, fromKey), s.Node) == OK
}

// Readable returns the first name of each range of a scope that the roles of the caller let it read. It is empty if
// roles do not apply to the caller.
func (b Browser) Readable(s Scope) (names []string) {
	for _, one := range b.readableSpans(s) {
		names = append(names, one.from)
	}
	return names
}

// ReadableItems is Items for the ranges of Readable. It reports a folder only if the caller may read a key in it.
func (b Browser) ReadableItems(s Scope, fn func(*Item) bool) Code {
	v, spans, walk := b.view, b.readableSpans(s), b.walk(fn)
	walk.below = s.Below
	if s.Self && s.From == "" && s.hasTop() {
		if top, code := b.Item(s.Below, s.Node); code == OK && !fn(&top) {
			return OK
		}
	}
	if !s.Node {
		walkSpans(plainOf(v.m), s.prefixWalk(), spans, &walk.steps, walk.visitKey)
		return checkHistory(plainOf(v.m), v.seq, 0)
	}
	walkSpans(treeOf(v.m), s.prefixWalk(), spans, &walk.steps, walk.visitNode)
	return cmp.Or(walk.cut, checkHistory(treeOf(v.m), v.seq, 0))
}

// HidesTop reports whether the item Below exists, and the roles of the caller keep it out of a walk.
func (b Browser) HidesTop(s Scope) bool {
	if !s.hasTop() || b.view.mayBrowse(b.caller, s.Below, "", s.Node) == OK {
		return false
	}
	return s.Node || keyAt(plainOf(b.view.m), s.Below, b.view.seq, new(b.view.stepper())) != nil
}

// hasTop reports whether Below names an item that is not among those below it.
func (s Scope) hasTop() bool { return s.Node || s.prefixWalk().prefix != s.Below }

// readableSpans returns the ranges of Readable, in order.
func (b Browser) readableSpans(s Scope) (out []span) {
	r, code := b.view.rightsAt(b.caller)
	if code != OK || r.root {
		return nil
	}
	tree, offset := r.machine.mount.prefix, ""
	if s.Node {
		if offset = tree; tree == "" { // roles name keys only
			return nil
		}
	}
	prefix := offset + s.prefixWalk().prefix
	whole := span{from: prefix, to: mountAt(prefix).end}
	for _, one := range r.readSpans() {
		if one.from = max(one.from, whole.from); one.to == "" || whole.beyond(one.to) {
			one.to = whole.to
		}
		onlyNodes := tree != "" && one.from >= tree+"/" && one.to != "" && one.to <= tree+"0"
		if !one.beyond(one.from) && (s.Node || !onlyNodes) {
			out = append(out, span{from: one.from[len(offset):], to: one.to[len(offset):]})
		}
	}
	return out
}

// readSpans returns the keys that all roles of the user together permit it to read.
func (r *rights) readSpans() []span {
	var all []Permission
	for _, name := range r.user.Roles {
		if role := r.machine.auth.Role(name); role != nil {
			all = append(all, role.Permissions...)
		}
	}
	slices.SortFunc(all, func(a, b Permission) int { return cmp.Compare(a.Key, b.Key) })
	return join(all, command.UseRead)
}

// walkSpans is walkPrefix for the names in some spans.
func walkSpans[R any](sp *mvcc.Space[R], d prefixWalk, spans []span, p *stepper, fn func(*mvcc.Version[R], int) (there, on bool)) {
	for i, more := 0, true; i < len(spans) && more; i++ {
		d.next = max(d.next, spans[i].from)
		walkPrefix(sp, d, p, func(newest *mvcc.Version[R], cut int) (there, on bool) {
			if spans[i].beyond(newest.Key()) {
				return false, false
			}
			if there, more = fn(newest, cut); there && cut > 0 {
				d.next = d.nextFrom(newest.Key()) // The next span may be in the same folder.
			}
			return there, more
		})
	}
}
