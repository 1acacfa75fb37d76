package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Prepared is the work of a Deletion that a reader can do before the command is in the log.
//
// # Idea
//
// All commands wait while one is applied, and a deletion writes a tombstone for each key. Most of that work changes
// nothing: finding the keys, sorting them, hashing their values, allocating. Prepare does it at a view, while the
// applier goes on. The command then finds in the change log which keys have changed since that view. It deletes these
// in the usual way. For all other keys it only links the tombstones. See docs/adr/0032.
//
// # Invariants
//
//   - A command gives the same result and the same state with any preparation, or with none. So members need not
//     have the same preparation.
//   - Each key of the deletion that has not changed since seq has a tombstone here.
//   - At most one command uses a preparation. A command that is refused afterwards has used it too.
type Prepared struct {
	of      Deletion
	machine *Machine
	seq     uint64 // of the view

	tombstones any        // see tombstonesOf
	digests    []uint64   // digests[i] is the sum of the digests of the keys before tombstone i
	prev       []KeyValue // by tombstone, if the deletion asks for them

	// The rest is for ranges.
	deletedAt []int64               // revisions of the keys that are deleted already; they count for txnScanMax
	leased    map[int64]*leasedKeys // by lease
	skipped   []bool                // by tombstone: the key has changed since, so the command has not used it
}

// leasedKeys are the keys of a prepared range that have the same lease.
type leasedKeys struct {
	at      []int // positions of their tombstones
	skipped int   // how many of them the command has not used
}

// walkedPerKey is how many keys a walk visits in the time that it takes to sort and look up one key of a lease.
const walkedPerKey = 3

// Prepare prepares a deletion at a view of the present. It returns nil if the deletion is not large. It takes about
// 200 bytes for each key. Most of that is the tombstones, which the command would allocate anyway.
func (v View) Prepare(d Deletion) *Prepared {
	if !v.m.isLarge(d) {
		return nil
	}
	p := &Prepared{of: d, machine: v.m, seq: v.seq}
	var live []*plainVersion
	switch {
	case d.Lease == 0:
		live = p.walk(v, spanOf(d.Key, d.End))
	case v.m.keysOf(d)*walkedPerKey >= plainOf(v.m).Sizes().Keys:
		live = p.walk(v, span{})
	default:
		live = v.lookUpLease(d)
	}
	v.runAside(func() { p.compute(live, v.stepper()) })
	return p
}

// runAside runs work while the machine may run, if the view allows that.
func (v View) runAside(work func()) {
	if v.Aside == nil {
		work()
		return
	}
	v.Aside(work)
}

// appendAside appends to a long list. It grows the list while the machine may run, to a capacity of at least n.
func appendAside[T any](v View, list []T, n int, more ...T) []T {
	if cap(list)-len(list) < len(more) {
		v.runAside(func() { list = grown(v, list, max(len(more), len(list)/2, n-len(list))) })
	}
	return append(list, more...)
}

// walk returns the versions that the keys of the deletion have in a view, in the order of keys. s must contain all
// these keys. For a range, walk also notes the keys that are deleted already.
func (p *Prepared) walk(v View, s span) (live []*plainVersion) {
	steps, n, isRange := v.stepper(), v.m.keysOf(p.of), p.of.Lease == 0
	var found []*plainVersion // in one step
	var deletedAt []int64
	for more := true; more; steps.yieldIfDue() {
		found, deletedAt, more = found[:0], deletedAt[:0], false
		plainOf(v.m).Ascend(s.from, func(newest *plainVersion) bool {
			if s.beyond(newest.Key()) {
				return false
			}
			if steps.due() {
				s.from, more = newest.Key(), true
				return false
			}
			steps.count(0)
			if at := back(plainOf(v.m), newest, v.seq, &steps); at.Live() != nil && (isRange || at.Record.lease == p.of.Lease) {
				found = append(found, at)
			} else if at != nil && isRange {
				deletedAt = append(deletedAt, at.Rev)
			}
			return true
		})
		live, p.deletedAt = appendAside(v, live, n, found...), appendAside(v, p.deletedAt, 0, deletedAt...)
	}
	return live
}

// lookUpLease is like walk, for a lease that has a small part of all keys. Keys that change meanwhile may be missing.
func (v View) lookUpLease(d Deletion) (live []*plainVersion) {
	l, steps := v.m.leases.get(d.Lease), v.stepper()
	var found []sortName
	for key := range l.keys { // in any order: sorted below
		found = appendAside(v, found, len(l.keys), sortName{name: key})
		steps.step(0)
	}
	var keys []string
	v.runAside(func() {
		keys = slices.Compact(sortNames(found, &steps)) // a key that was attached again may have come twice
		live = make([]*plainVersion, 0, len(keys))
	})
	for chunk := range slices.Chunk(keys, stepProposals) {
		plainOf(v.m).Prefetch(chunk)
		for _, key := range chunk {
			if at := keyAt(plainOf(v.m), key, v.seq, &steps); at != nil && at.Record.lease == d.Lease {
				live = append(live, at)
			}
			steps.yieldIfDue()
		}
	}
	return live
}

// tombstonesAtOnce is how many tombstones are made together. Their keys are still in the processor's cache when compute
// hashes them.
const tombstonesAtOnce = 32

// compute does the work that needs nothing but the versions of the keys, which never change.
func (p *Prepared) compute(live []*plainVersion, steps stepper) {
	p.tombstones = mvcc.NewTombstones(plainOf(p.machine), len(live))
	p.digests, p.skipped, p.leased = make([]uint64, len(live)+1), make([]bool, len(live)), make(map[int64]*leasedKeys)
	if p.of.PrevKV {
		p.prev = make([]KeyValue, len(live))
	}
	for i, v := range live {
		if i%tombstonesAtOnce == 0 {
			tombstonesOf(p).Add(live[i:min(i+tombstonesAtOnce, len(live))])
		}
		steps.step(v.Record.data.Len())
		p.digests[i+1] = p.digests[i] + digestValue(v.Key(), v.Rev, &v.Record)
		if p.of.PrevKV {
			p.prev[i] = plainRow(v).keyValue("", false)
		}
		if id := v.Record.lease; id != p.of.Lease { // the keys of a lease that ends need not be detached
			if p.leased[id] == nil {
				p.leased[id] = &leasedKeys{}
			}
			p.leased[id].at = append(p.leased[id].at, i)
		}
	}
}

// SetPrepared replaces the preparation of a machine; nil drops it. A preparation that was made from another machine is
// ignored. Call it as you call Reclaim: between two steps, while no reader runs.
func (m *Machine) SetPrepared(p *Prepared) {
	if p == nil || p.machine == m {
		m.prepared = p
	}
}

// SettleDeleted settles one tombstone of the last prepared deletion in each step (see mvcc.Settle), and returns whether
// there are more. Reclaim does it too. The next prepared deletion must settle all that are left when it is applied.
func (m *Machine) SettleDeleted(steps int) (more bool) { return mvcc.Settle(plainOf(m), steps) }

// HasPrepared says whether the machine of a view has a preparation that no command has used yet.
func (v View) HasPrepared() bool { return v.m.prepared != nil }
