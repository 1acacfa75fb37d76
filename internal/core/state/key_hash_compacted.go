package state

import "slices"

// compactedHashes are the hashes that compacted revisions had before their compaction. With them, members can still be
// compared at a revision after some have compacted it. Each member computes them by itself after the compaction, and
// keeps the history until then. Snapshots have them, so a restart changes no answer. Neither list is ever changed, only
// replaced.
type compactedHashes struct {
	known []KVHash // of the last compactions, oldest first
	// due are the spans whose hashes still have to be computed, oldest first. Each ends at a compaction. There are
	// several if compactions follow quickly, as when a member reads its log after a start.
	due []revisionSpan
}

// compactedHashesMax is how many a member keeps, as in etcd.
const compactedHashesMax = 10

// hash returns the hash of a compacted revision, if it is known.
func (p *compactedHashes) hash(revision int64) (h KVHash, known bool) {
	i := slices.IndexFunc(p.known, func(h KVHash) bool { return h.Revision == revision })
	if revision <= 0 || i < 0 {
		return KVHash{}, false
	}
	return p.known[i], true
}

// with returns the hashes with one more.
func (p *compactedHashes) with(h KVHash) []KVHash {
	all := append(slices.Clone(p.known), h)
	return all[max(0, len(all)-compactedHashesMax):]
}

// dueAt returns the span that a compaction at a revision has ended, if its hash still has to be computed.
func (p *compactedHashes) dueAt(revision int64) (s revisionSpan, due bool) {
	i := slices.IndexFunc(p.due, func(s revisionSpan) bool { return s.revision == revision })
	if i < 0 {
		return revisionSpan{}, false
	}
	return p.due[i], true
}

// addDue schedules the hash of a span. If there are too many, the oldest span is dropped.
func (p *compactedHashes) addDue(s revisionSpan) {
	all := append(slices.Clone(p.due), s)
	p.due = all[max(0, len(all)-compactedHashesMax):]
}

// CompactedHashDue says whether the hash of a compacted revision still has to be computed.
func (v View) CompactedHashDue() bool { return len(v.m.hashes.due) > 0 }

// CompactedHash computes the first hash that is due. The history of the view must be kept.
func (v View) CompactedHash() KVHash { return v.m.hashes.due[0].hash(v) }

// StoreCompactedHash stores the first hash that was due, and releases its history. It ignores a hash that is no longer
// due, or that is of another state.
func (m *Machine) StoreCompactedHash(h KVHash) {
	if due := m.hashes.due; len(due) > 0 && due[0].revision == h.Revision && due[0].floor == h.CompactRevision {
		m.hashes = compactedHashes{known: m.hashes.with(h), due: due[1:]}
	}
}

// SkipCompactedHashes releases the history of the hashes that are due. It is for a machine that nobody compares.
func (m *Machine) SkipCompactedHashes() { m.hashes.due = nil }

func (e *encoder) hashes(all []KVHash) {
	e.uint(uint64(len(all)))
	for _, h := range all {
		e.uint(uint64(h.Hash))
		e.ints(h.Revision, h.CompactRevision)
	}
}

func (d *decoder) hashes() []KVHash {
	all := make([]KVHash, d.count())
	for i := range all {
		all[i].Hash = uint32(d.uint())
		d.ints(&all[i].Revision, &all[i].CompactRevision)
	}
	return all
}
