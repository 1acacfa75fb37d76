package state

import "github.com/okapi-kv/okapi/internal/core/mvcc"

// Short names for the versions in the two spaces.
type (
	plainVersion = mvcc.Version[value]
	treeVersion  = mvcc.Version[znode]
)

// span is the set of keys that a request names, of one key or of a range.
type span struct {
	from   string
	to     string // exclusive; empty is no end
	single bool   // from alone
}

// fromKey is the end of a range that goes on to the last key (rpc.proto, RangeRequest.range_end).
const fromKey = "\x00"

// spanOf translates the two fields by which etcd's requests name keys. A range whose end is not after
// its beginning is empty, which is no error.
func spanOf(key, end string) span {
	switch end {
	case "":
		return span{from: key, single: true}
	case fromKey:
		return span{from: key}
	default:
		return span{from: key, to: end}
	}
}

// beyond says whether a key that a walk from the beginning of the span finds is behind its end.
func (s span) beyond(key string) bool { return s.to != "" && key >= s.to }

// scan calls fn for each key of a span that exists at seq, in byte order, until fn returns false. It lets others run
// between the steps of p, for which deleted keys count too. The space may change meanwhile.
func scan[R any](sp *mvcc.Space[R], s span, seq uint64, p *stepper, fn func(*mvcc.Version[R]) bool) {
	if s.single {
		if v := keyAt(sp, s.from, seq, p); v != nil {
			fn(v)
		}
		return
	}
	for more := true; more && p.stopCode() == OK; {
		more = false
		sp.Ascend(s.from, func(newest *mvcc.Version[R]) bool {
			if s.beyond(newest.Key()) {
				return false
			}
			if p.due() {
				s.from, more = newest.Key(), true
				return false
			}
			countKey(sp, newest, p)
			v := versionAt(sp, newest, seq, p)
			return v == nil || fn(v)
		})
		if more {
			p.yieldIfDue()
		}
	}
}

// getAt returns the version of a key at seq; nil if the key did not exist.
func getAt[R any](sp *mvcc.Space[R], key string, seq uint64) *mvcc.Version[R] {
	return sp.At(sp.Get(key), seq)
}

// keyAt is getAt for a reader with the steps p.
func keyAt[R any](sp *mvcc.Space[R], key string, seq uint64, p *stepper) *mvcc.Version[R] {
	newest := sp.Get(key)
	if newest == nil {
		return nil
	}
	countKey(sp, newest, p)
	return versionAt(sp, newest, seq, p)
}

// versionAt is mvcc.Space.At for a reader with the steps p.
func versionAt[R any](sp *mvcc.Space[R], newest *mvcc.Version[R], seq uint64, p *stepper) *mvcc.Version[R] {
	return back(sp, newest, seq, p).Live()
}

// back is mvcc.Space.AtOrTombstone for a reader with the steps p. All newer versions count as if each had been visited.
func back[R any](sp *mvcc.Space[R], newest *mvcc.Version[R], seq uint64, p *stepper) *mvcc.Version[R] {
	v, newer := sp.AtOrTombstone(newest, seq)
	p.keys += newer
	p.scanned += newer * keyValueBytes
	return v
}

// countKey counts a key that a walk visits. Keys that were deleted before the floor do not count in scanned: they exist
// until their memory is freed, which each member does when it likes.
func countKey[R any](sp *mvcc.Space[R], newest *mvcc.Version[R], p *stepper) {
	p.count(0)
	if !newest.Deleted() || !sp.IsBelowFloor(newest) {
		p.scanned += keyValueBytes
	}
}
