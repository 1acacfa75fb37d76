package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// rangeCollector collects what a Range finds. The result may be large, so it grows and is sorted while the machine may
// run.
type rangeCollector struct {
	view    View
	request *command.Range
	res     *RangeResult
	// order compares two results; nil if they stay in the order of keys.
	order func(a, b *KeyValue) int
	// keepMax is how many keys to keep, 0 for all. It is one more than the limit, which shows whether there are more.
	// stopAtMax says that the first ones are enough.
	keepMax   int
	stopAtMax bool
	truncated bool // the first keepMax keys are the best ones so far, in order
}

// newRangeCollector returns the collector of a Range. If there is a sort target without a sort order, etcd sorts only
// what the limit has left. But if keys are filtered, it sorts all.
func newRangeCollector(v View, r *command.Range, res *RangeResult) *rangeCollector {
	rc := &rangeCollector{view: v, request: r, res: res, order: orderOf(r)}
	if r.Limit > 0 && int64(int(r.Limit+1)) > r.Limit {
		rc.keepMax = int(r.Limit + 1)
	}
	filtered := r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
	rc.stopAtMax = rc.keepMax > 0 && (rc.order == nil || r.SortOrder == command.SortNone && !filtered)
	return rc
}

// orderOf returns the order of the result of a Range; nil for the order of keys, in which they are found. Keys that are
// equal in the sort target stay in key order. etcd leaves their order open, but here members must agree.
func orderOf(r *command.Range) func(a, b *KeyValue) int {
	by, descending := comparison(r.SortTarget), r.SortOrder == command.SortDescending
	switch {
	case by == nil && descending: // no two are equal
		return func(a, b *KeyValue) int { return cmp.Compare(b.Key, a.Key) }
	case by == nil:
		return nil
	case descending:
		return func(a, b *KeyValue) int { return cmp.Or(by(b, a), cmp.Compare(a.Key, b.Key)) }
	default:
		return func(a, b *KeyValue) int { return cmp.Or(by(a, b), cmp.Compare(a.Key, b.Key)) }
	}
}

// comparison returns how a sort target compares keys; nil for the key itself.
func comparison(target command.SortTarget) func(a, b *KeyValue) int {
	switch target {
	case command.SortByVersion:
		return func(a, b *KeyValue) int { return cmp.Compare(a.Version, b.Version) }
	case command.SortByCreate:
		return func(a, b *KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) }
	case command.SortByMod:
		return func(a, b *KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) }
	case command.SortByValue:
		return func(a, b *KeyValue) int { return bytes.Compare(a.Value, b.Value) }
	default:
		return nil
	}
}

// passes says whether a key is within the bounds on revisions.
func passes(r *command.Range, kv *KeyValue) bool {
	switch {
	case r.MaxModRevision != 0 && kv.ModRevision > r.MaxModRevision,
		r.MinModRevision != 0 && kv.ModRevision < r.MinModRevision,
		r.MaxCreateRevision != 0 && kv.CreateRevision > r.MaxCreateRevision,
		r.MinCreateRevision != 0 && kv.CreateRevision < r.MinCreateRevision:
		return false
	}
	return true
}

// add adds a key, and says whether more are wanted.
func (rc *rangeCollector) add(kv KeyValue) (more bool) {
	kvs := append(rc.res.KVs, kv)
	if last := len(kvs) - 1; rc.truncated && rc.order(&kvs[last], &kvs[rc.keepMax-1]) > 0 {
		kvs = kvs[:last]
	}
	if rc.request.Limit == 1 && !rc.stopAtMax { // Locks ask for this in a txn, which all other writes wait for.
		for i := len(kvs) - 1; i > 0 && rc.order(&kvs[i], &kvs[i-1]) < 0; i-- {
			kvs[i], kvs[i-1] = kvs[i-1], kvs[i]
		}
		kvs = slices.Delete(kvs, min(len(kvs), rc.keepMax), len(kvs))
	}
	rc.res.KVs = kvs
	return !rc.stopAtMax || len(kvs) < rc.keepMax
}

// betweenSteps lets others run between two steps of a read. It also makes room for what the next step may find.
func (rc *rangeCollector) betweenSteps() {
	step := rc.view.m.bounds.StepKeys
	switch kvs := rc.res.KVs; {
	case rc.view.Aside == nil:
		rc.view.Yield()
	case rc.keepMax > 0 && !rc.stopAtMax && len(kvs) >= 2*rc.keepMax+8*step:
		rc.sortAside()
	case cap(kvs)-len(kvs) <= step:
		rc.view.Aside(func() { rc.res.KVs = grown(rc.view, kvs, max(step+1, len(kvs)/2)) })
	default:
		rc.view.Yield()
	}
}

// sortAside is sort while the machine may run.
func (rc *rangeCollector) sortAside() {
	p := rc.view.stepper()
	rc.view.Aside(func() { rc.sort(&p) })
}

// sort puts the keys in order, in steps of p, and drops those that are not worth keeping.
func (rc *rangeCollector) sort(p *stepper) {
	if rc.order != nil {
		var pair [2]KeyValue // Pointers to a and b would allocate for each comparison.
		slices.SortFunc(rc.res.KVs, func(a, b KeyValue) int {
			if p.step(0); p.stopCode() != OK {
				return 0 // The sort ends soon, and its result is dropped.
			}
			pair[0], pair[1] = a, b
			return rc.order(&pair[0], &pair[1])
		})
	}
	if rc.keepMax > 0 && len(rc.res.KVs) > rc.keepMax {
		clear(rc.res.KVs[rc.keepMax:])
		rc.res.KVs, rc.truncated = rc.res.KVs[:rc.keepMax], true
	}
}

// finish turns the collected keys into the result.
func (rc *rangeCollector) finish(p *stepper) {
	if rc.order != nil && rc.view.Aside != nil && len(rc.res.KVs) > p.bounds.StepKeys {
		rc.sortAside()
	} else {
		rc.sort(p)
	}
	r, res := rc.request, rc.res
	if r.Limit > 0 && int64(len(res.KVs)) > r.Limit {
		res.KVs = res.KVs[:r.Limit:r.Limit]
		res.More = true
	}
	if r.KeysOnly && r.SortTarget == command.SortByValue { // with other sort targets, no values were collected
		for i := range res.KVs {
			res.KVs[i].Value = nil
			p.step(0)
		}
	}
}
