package state

import (
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

const (
	// missesPerCall changes of other keys cost about as much as one call for a watched key.
	missesPerCall = 16
	// After missesMax of them in a row, a span is read from the versions of its keys. It may have narrowKeys, of which
	// changedKeysMax have later changes.
	missesMax, narrowKeys, changedKeysMax = 64, 4096, 256
)

// LogRange selects the changes of the keys [Key, End), which are as in command.Range.
type LogRange struct {
	Key, End string
	// They begin as for EachFrom, or if Revision is 0, as for EachAfter.
	Revision int64
	After    uint64
}

// EachIn is EachAfter for a range. For some changes of other keys, fn gets a Change with an empty key and their
// revision, so that it can end a long search.
func (l ChangeLog) EachIn(r LogRange, fn func(*Change, uint64) bool) {
	m, c, keys := l.view.m, Change{view: l.view}, spanOf(r.Key, r.End)
	miss := func(revision int64, seq uint64) bool {
		c.Key, c.Revision = "", revision
		return seq <= l.view.seq && fn(&c, seq)
	}
	switch {
	case !l.tree:
		walkSpan(plainOf(m), keys, r, miss, func(v *plainVersion) bool { return l.plainChange(&c, v, fn) })
	case m.mount.coversSpan(keys):
		walkSpan(treeOf(m), m.mount.paths(keys), r, miss, func(v *treeVersion) bool { return l.treeChange(&c, v, fn) })
	}
}

// walkSpan is EachIn for one space. If each watch of one key read the whole log, those that fall behind would take
// longer for each event, and never catch up.
func walkSpan[R any](sp *mvcc.Space[R], keys span, r LogRange, miss func(int64, uint64) bool, hit func(*mvcc.Version[R]) bool) {
	misses, isWide := 0, false
	visit := func(v *mvcc.Version[R]) bool {
		if keys.has(v.Key()) {
			misses = 0
			return hit(v)
		}
		if misses++; misses == missesMax && !isWide {
			newest, isNarrow := changedKeys(sp, keys, v.Seq())
			if isWide = !isNarrow; isNarrow {
				mvcc.ChangesOf(sp, newest, v.Seq(), hit)
				return false
			}
		}
		return misses%missesPerCall != 1 || miss(v.Rev, v.Seq())
	}
	if r.Revision > 0 {
		sp.Changes(r.Revision, visit)
	} else {
		sp.ChangesAfter(r.After, visit)
	}
}

func (s span) has(key string) bool {
	if s.single {
		return key == s.from
	}
	return key >= s.from && !s.beyond(key)
}

// changedKeys returns the newest versions of the keys that have changed after seq, or false if there are too many.
func changedKeys[R any](sp *mvcc.Space[R], keys span, seq uint64) (newest []*mvcc.Version[R], isNarrow bool) {
	left := min(narrowKeys, mvcc.CountChangesAfter(sp, seq)) // Otherwise the log is the shorter way.
	isNarrow = true
	sp.Ascend(keys.from, func(v *mvcc.Version[R]) bool {
		if !keys.has(v.Key()) {
			return false
		}
		if left--; v.Seq() > seq {
			newest = append(newest, v)
		}
		isNarrow = left >= 0 && len(newest) <= changedKeysMax
		return isNarrow
	})
	return newest, isNarrow
}
