package state

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/mvcc"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// KVHash is the answer to etcd's HashKV.
type KVHash struct {
	// Hash is the CRC-32C of the plain keys.
	Hash uint32
	// Revision is the revision up to which keys were hashed.
	Revision int64
	// CompactRevision is the revision up to which keys had been compacted, -1 if none ever were.
	CompactRevision int64
}

// HashKV hashes the plain keys up to a revision, 0 for the newest. It covers the versions that a reader could ask for
// and, of the compacted ones, those that are still in force at the revision. So the hash is the same on all members
// with the same compaction, however much memory each of them has freed. A compacted revision has the hash from before
// its compaction, see key_hash_compacted.go.
//
// HashKV lets the machine run between steps. So the history of the view must be kept (see the replica's ReadHistory).
//
// The hashed bytes are those in etcd's database (server/storage/mvcc/hash.go), in the order of revisions, so the result
// is the one that etcd gives for the same history. There is one exception. etcd also hashes the position of each change
// in its transaction. That is not known for a version whose neighbours were compacted.
//
// The znode tree is left out. An etcd client that reads all keys does not get it either, and its history has its own
// floor, which moves with time and not with the revision.
func (v View) HashKV(revision int64) (KVHash, Code) {
	if h, known := v.m.hashes.hash(revision); known {
		return h, OK
	}
	if due, known := v.m.hashes.dueAt(revision); known && revision > 0 {
		return due.hash(v), OK
	}
	plain, floor := plainOf(v.m), v.m.compacted
	switch {
	case revision > 0 && revision < floor:
		return KVHash{}, Compacted
	case revision > v.revision:
		return KVHash{}, FutureRevision
	case revision == 0:
		revision = v.revision
	}
	s := revisionSpan{floor: floor, revision: revision}
	if revision > 0 {
		s.from, s.to = plain.SeqAt(plain.Floor()), min(plain.SeqAt(max(revision, plain.Floor())), v.seq)
	}
	return s.hash(v), OK
}

// revisionSpan is the history between two revisions, with their sequence numbers.
type revisionSpan struct {
	floor, revision int64 // floor is that of a compaction, or -1
	from, to        uint64
}

// hash hashes what survived a compaction at the floor, and the changes after it.
func (s revisionSpan) hash(v View) KVHash {
	h := kvHash{sum: crc32.Update(0, castagnoli, []byte("key"))} // etcd's name of its table of keys
	if s.revision > 0 {
		h.survivors(v, s.floor, s.to)
		h.changes(v, s.from, s.to)
	}
	return KVHash{Hash: h.sum, Revision: s.revision, CompactRevision: s.floor}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// kvHash is an unfinished hash of keys.
type kvHash struct {
	sum uint32
	buf []byte
	// rev is the revision of the last version, and sub how many of that revision came before it.
	rev, sub int64
}

// survivors hashes the keys that a compaction at floor has left as they were, and that are in force at seq.
func (h *kvHash) survivors(v View, floor int64, seq uint64) {
	if floor <= 0 {
		return
	}
	type survivor struct {
		seq uint64 // a copy: reading it from the version costs a cache miss
		kv  *plainVersion
	}
	p, all := v.stepper(), []survivor(nil)
	scan(plainOf(v.m), span{}, seq, &p, func(kv *plainVersion) bool {
		if kv.Rev <= floor {
			all = append(all, survivor{kv.Seq(), kv})
		}
		return true
	})
	slices.SortFunc(all, yieldingCompare(&p, func(a, b survivor) int { return cmp.Compare(a.seq, b.seq) }))
	for i := range all {
		p.step(h.next(all[i].kv))
	}
}

// changes hashes the changes after sequence number from, up to and including to.
func (h *kvHash) changes(v View, from, to uint64) {
	eachChange(v, plainOf(v.m), from, to, h.next)
}

// eachChange calls fn for each change of a space after sequence number from, up to and including to, in order. fn
// returns how many bytes it has gone through. eachChange lets the machine run between steps.
func eachChange[R any](v View, sp *mvcc.Space[R], from, to uint64, fn func(*mvcc.Version[R]) (bytes int)) {
	p := v.stepper()
	for more := true; more; {
		more = false
		sp.ChangesAfter(from, func(kv *mvcc.Version[R]) bool {
			if kv.Seq() > to {
				return false
			}
			if p.due() {
				more = true
				return false
			}
			from = kv.Seq()
			p.count(fn(kv))
			return true
		})
		p.yieldIfDue()
	}
}

// next hashes a version as a row of etcd's database, and returns the size of the row.
func (h *kvHash) next(v *plainVersion) (bytes int) {
	h.sub++
	if v.Rev != h.rev {
		h.rev, h.sub = v.Rev, 0
	}
	h.buf, _ = appendRow(h.buf[:0], v, h.sub)
	h.sum = crc32.Update(h.sum, castagnoli, h.buf)
	return len(h.buf)
}

// Hash answers etcd's Hash: a CRC-32C of the revision and of everything that commands made, including znodes, sessions
// and leases. The log's position and time are left out, as in etcd, so a restart does not change the hash. Call it
// between two entries. It costs next to nothing, because the digest has the sums already.
func (m *Machine) Hash() (hash uint32, revision int64) {
	invariant.Assert(m.out == nil, "the state is hashed between two entries")
	var b [24]byte
	binary.BigEndian.PutUint64(b[:], m.digestRecords())
	binary.BigEndian.PutUint64(b[8:], uint64(m.revision))
	binary.BigEndian.PutUint64(b[16:], uint64(m.compacted))
	return crc32.Checksum(b[:], castagnoli), m.revision
}
