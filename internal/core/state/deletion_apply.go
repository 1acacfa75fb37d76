package state

import "github.com/okapi-kv/okapi/internal/support/invariant"

// linkedPerKey is how many prepared tombstones count as one key of a step. Linking that many takes about as long as
// deleting one key in the usual way.
const linkedPerKey = 16

// deletePrepared makes a deletion with the machine's preparation. It returns nil, and changes nothing, if there is no
// preparation for it, or if the preparation is too old.
func (m *Machine) deletePrepared(d Deletion) *DeleteRangeResult {
	p := m.prepared
	if p == nil || p.of != d {
		return nil
	}
	m.prepared = nil
	changed, ok := p.changedKeys()
	if !ok {
		return nil
	}
	res, next, want := &DeleteRangeResult{}, 0, m.keysOf(d)
	for _, key := range sorted(changed, &m.steps) {
		at, found := tombstonesOf(p).Search(key)
		p.link(next, at, res)
		if next = at; found {
			p.skip(at)
			next++
		}
		p.deleteChanged(key, res)
		m.steps.step(0)
	}
	p.link(next, tombstonesOf(p).Len(), res)
	invariant.Assert(res.Deleted == int64(want), "a prepared deletion has all keys", res.Deleted, want)
	if d.Lease == 0 {
		p.countScanned(res)
		m.cmd.prepared = append(m.cmd.prepared, p)
	}
	return res
}

// changedKeys returns the keys of the deletion that have changed since the preparation. That includes keys that have
// left the deletion since. It returns false if the change log no longer has all changes. It also does so if more than
// about a quarter of the keys have changed, because the usual way is faster then.
func (p *Prepared) changedKeys() (changed map[string]struct{}, ok bool) {
	m, seq := p.machine, p.seq
	changed = make(map[string]struct{})
	for more := true; more; m.steps.yieldIfDue() {
		if !plainOf(m).CanRead(seq) || len(changed) > tombstonesOf(p).Len()/4+m.bounds.StepKeys {
			return nil, false
		}
		more = false
		plainOf(m).ChangesAfter(seq, func(v *plainVersion) bool {
			if more = m.steps.due(); more {
				return false
			}
			m.steps.count(0)
			if seq = v.Seq(); p.concerns(v) {
				changed[v.Key()] = struct{}{}
			}
			return true
		})
	}
	return changed, true
}

// concerns says whether a change may add a key to the deletion, change one of its keys, or take one out.
func (p *Prepared) concerns(v *plainVersion) bool {
	if id := p.of.Lease; id != 0 {
		return v.Record.lease == id || v.Prev() != nil && v.Prev().Record.lease == id
	}
	s := spanOf(p.of.Key, p.of.End)
	return v.Key() >= s.from && !s.beyond(v.Key())
}

// link deletes the keys of the tombstones from position from up to, not including, to. These keys must not have
// changed since the preparation.
func (p *Prepared) link(from, to int, res *DeleteRangeResult) {
	m := p.machine
	res.Deleted += int64(to - from)
	switch {
	case !p.of.PrevKV || from == to:
	case to-from == len(p.prev) && res.Prev == nil:
		res.Prev = p.prev
	default:
		res.Prev = append(res.Prev, p.prev[from:to]...)
	}
	for from < to {
		n := min(to-from, linkedPerKey*m.bounds.StepKeys)
		first := m.seq == m.cmd.startSeq
		if first {
			n = 1 // the first change goes alone: setAuthor sets m.cmd.author for the rest
		}
		seq := m.seq + 1
		m.seq += uint64(n)
		m.cmd.wroteKey, m.cmd.wrotePlain = true, true
		m.digest -= p.digests[from+n] - p.digests[from]
		if tombstonesOf(p).Link(from, from+n, seq, m.cmd.rev, m.cmd.author); first {
			setAuthor(m, tombstonesOf(p).At(from))
		}
		from += n
		m.steps.keys += n / linkedPerKey
		m.steps.yieldIfDue()
	}
}

// skip notes that tombstone i is not used.
func (p *Prepared) skip(i int) {
	p.skipped[i] = true
	if k := p.leased[tombstonesOf(p).At(i).Prev().Record.lease]; k != nil {
		k.skipped++
	}
}

// deleteChanged deletes a key that has changed since the preparation, if it belongs to the deletion now.
func (p *Prepared) deleteChanged(key string, res *DeleteRangeResult) {
	m := p.machine
	newest := plainOf(m).Get(key)
	if p.of.Lease == 0 {
		// countScanned counts the key's tombstone in the view, if it had one. Correct that to the key's present state.
		was, _ := plainOf(m).AtOrTombstone(newest, p.seq)
		m.steps.scanned += m.scannedIfDeleted(newest) - m.scannedIfDeleted(was)
	} else if _, attached := m.cmd.endedLease.keys[key]; !attached {
		return
	}
	if newest.Live() == nil {
		return
	}
	if p.of.PrevKV {
		res.Prev = append(res.Prev, plainRow(newest).keyValue("", false))
	}
	m.deleteKey(key)
	res.Deleted++
}

// scannedIfDeleted returns what countKey counts for a tombstone, and 0 for other versions. v may be nil.
func (m *Machine) scannedIfDeleted(v *plainVersion) int {
	if v == nil || !v.Deleted() || v.Rev < plainOf(m).Floor() {
		return 0
	}
	return keyValueBytes
}

// countScanned counts what a walk over the range would have counted: see countKey. The count decides whether a
// txn is refused.
func (p *Prepared) countScanned(res *DeleteRangeResult) {
	visited, floor := int(res.Deleted), plainOf(p.machine).Floor()
	for _, rev := range p.deletedAt {
		visited += int(flag(rev >= floor))
	}
	p.machine.steps.scanned += visited * keyValueBytes
}

// settleLinks detaches the keys whose tombstones were linked from their leases. It runs before Machine.settleLinks.
// That order is safe: the leaseLinks that the command made before the deletion are for other keys.
func (p *Prepared) settleLinks() {
	for id, k := range p.leased { // in any order: leases do not depend on each other
		l := p.machine.leases.get(id)
		if l == nil {
			continue
		}
		if len(k.at)-k.skipped == len(l.keys) {
			l.keys = nil
			continue
		}
		for _, i := range k.at {
			if !p.skipped[i] {
				l.keys = detach(l.keys, tombstonesOf(p).At(i).Key())
			}
		}
	}
}
