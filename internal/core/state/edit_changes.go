package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Span is the changes with the sequence numbers from First to Last.
type Span struct{ First, Last uint64 }

// ChangesOf returns the commands that have made an Edit, in order. The Edit was proposed after the sequence number
// since. A Result cannot tell that: it may be lost, and an Edit at a followed server comes back as other commands.
// Keep since pinned, because the floors may have passed it.
func (v View) ChangesOf(c *command.Edit, since uint64) (spans []Span) {
	steps := v.stepper()
	add := func(seq uint64) {
		if seq == 0 || seq > v.seq || slices.ContainsFunc(spans, func(s Span) bool { return s.First <= seq && seq <= s.Last }) {
			return
		}
		if first := v.firstAbove(seq, since, since, &steps); first > 0 {
			spans = append(spans, Span{first, min(beforeNextCommand(plainOf(v.m), seq, v.seq), beforeNextCommand(treeOf(v.m), seq, v.seq))})
		}
	}
	for i := range c.Items {
		switch it := &c.Items[i]; {
		case it.IsRaise():
		case it.Node:
			add(firstVersion(treeOf(v.m), it.Name, since, func(k *treeVersion) bool { return writesNode(it, k) }))
			add(firstVersion(treeOf(v.m), it.Name, since, func(k *treeVersion) bool { return setsACL(it, k) }))
		default:
			add(firstVersion(plainOf(v.m), it.Name, since, func(k *plainVersion) bool { return writesKey(it, k) }))
		}
		steps.step(len(c.Items[i].Data))
	}
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	return spans
}

// firstVersion returns the lowest sequence number above since of a version that matches, or 0.
func firstVersion[R any](sp *mvcc.Space[R], name string, since uint64, matches func(*mvcc.Version[R]) bool) (seq uint64) {
	for k := sp.Get(name); k != nil && k.Seq() > since; k = k.Prev() {
		if matches(k) {
			seq = k.Seq()
		}
	}
	return seq
}

func writesKey(it *command.EditItem, k *plainVersion) bool {
	if it.Remove || k.Deleted() {
		return it.Remove && k.Deleted()
	}
	return !it.KeepData && bytes.Equal(k.Record.data.Bytes(), it.Data)
}

func writesNode(it *command.EditItem, k *treeVersion) bool {
	before := k.Prev().Live()
	switch {
	case it.Remove || k.Deleted():
		return it.Remove && k.Deleted()
	case it.KeepData:
		return it.Kind != command.NodeKeep && before != nil && (before.Record.kind != k.Record.kind || before.Record.ttl != k.Record.ttl)
	}
	return (before == nil || it.If != command.IfMissing && before.Record.mzxid != k.Record.mzxid) && bytes.Equal(k.Record.data, it.Data)
}

// setsACL reports whether a version has the new ACL of an item. The scheme auth is stored as the caller's identities.
func setsACL(it *command.EditItem, k *treeVersion) bool {
	before := k.Prev().Live()
	if len(it.ACL) == 0 || k.Deleted() || before == nil || before.Record.aversion == k.Record.aversion {
		return false
	}
	return slices.Equal(k.Record.acl.entries, it.ACL) || it.KeepData && !slices.Equal(before.Record.acl.entries, it.ACL)
}

// beforeNextCommand returns the last sequence number before the next command that begins in a space, at most limit.
func beforeNextCommand[R any](sp *mvcc.Space[R], seq, limit uint64) uint64 {
	sp.ChangesAfter(seq, func(k *mvcc.Version[R]) bool {
		if k.First() {
			limit = min(limit, k.Seq()-1)
		}
		return k.Seq() < limit
	})
	return limit
}

// IsUntouched reports whether it is known that no change of a Span is in a Subtree.
func (b Browser) IsUntouched(e Subtree, s Span) bool {
	if b.view.mayBrowseAll(b.caller, &e) != OK {
		return false
	}
	isUntouched := true
	Browse(b.view, &command.Caller{}).Changes(ChangeQuery{Subtree: e, After: s.First - 1, Before: s.Last + 1}, func(*ItemChange) bool {
		isUntouched = false
		return false
	})
	return isUntouched && b.LastForgotten(e.Node) < s.First
}
