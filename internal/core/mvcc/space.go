package mvcc

import "github.com/okapi-kv/okapi/internal/support/invariant"

// Space is one key space, with one writer. Readers can run at the same time, but not during a method that changes the
// Space: Write, Update, Insert, Delete, InsertTombstone, Rollback, SetFloor, SetCut, Reclaim, ReclaimAtFloor, Load,
// LoadDone, Pack, Settle and Tombstones.Link. The package comment has the invariants.
type Space[R any] struct {
	maker maker[R]
	keys  keyset[R]
	log   changeLog[R]
	sums  sums[R]

	seq uint64 // that of the newest version
	rev int64  // that of the newest version

	changing bool   // true while a version is being entered or undone
	undone   uint64 // number of versions undone, ever

	floor      int64
	cut        uint64 // see Cut
	floorSeq   uint64 // that of the newest entry that has left the log, or has lost its predecessor
	trimmedSeq uint64 // how far ReclaimAtFloor has come

	toPack  []*Version[R]      // the versions whose predecessors Pack has yet to visit, oldest first
	loading []loadedVersion[R] // the versions between Load and LoadDone
}

// NewSpace returns an empty space with floor 0. The seed decides where keys are in the hash table, which has no visible
// effect. Clients that choose keys should not know the seed, because they could slow the table down.
func NewSpace[R any](shape Shape[R], seed uint64) *Space[R] {
	return &Space[R]{maker: maker[R]{shape: shape}, sums: sums[R]{size: shape.Size}, keys: newKeyset[R](seed)}
}

// Get returns the newest version of a key, which can be a tombstone. It returns nil if the space has no version of the
// key.
func (s *Space[R]) Get(key string) *Version[R] { return s.keys.get(key) }

// Prefetch loads what Get will read for these keys into the processor's cache. Use it before many calls of Get: the
// reads from memory then run in parallel. It returns how many keys it found, which is most of the existing ones.
func (s *Space[R]) Prefetch(keys []string) (seen int) { return s.keys.table.prefetch(keys) }

// Write adds a new version of a key. It copies the key and the bytes that Shape.Data refers to. The rest of the record
// belongs to the space and must not be changed. seq must be above that of all earlier versions. rev must not be below
// that of any earlier version, nor below the floor.
func (s *Space[R]) Write(key string, seq uint64, rev int64, r R) *Version[R] {
	if old := s.Get(key); old != nil {
		return s.Update(old, seq, rev, r)
	}
	return s.Insert(key, seq, rev, r)
}

// Update is like Write, for a key for which Get has just returned old. It saves the search.
func (s *Space[R]) Update(old *Version[R], seq uint64, rev int64, r R) *Version[R] {
	v := s.maker.version(old.key, old, r)
	v.setStamp(seq, rev, false)
	s.put(v)
	if s.blob(old).MayPack() {
		s.toPack = append(s.toPack, v)
	}
	return v
}

// Insert is like Write, for a key for which Get has just returned nil.
func (s *Space[R]) Insert(key string, seq uint64, rev int64, r R) *Version[R] {
	v := s.maker.version(key, nil, r)
	v.setStamp(seq, rev, false)
	s.put(v)
	return v
}

// Delete adds a tombstone to a live key, for which Get has just returned old. The tombstone keeps r. seq and rev are as
// for Write.
func (s *Space[R]) Delete(old *Version[R], seq uint64, rev int64, r R) *Version[R] {
	invariant.Assert(old.Live() != nil, "only a live key is deleted")
	v := s.maker.version(old.key, old, r)
	v.setStamp(seq, rev, true)
	s.put(v)
	return v
}

// InsertTombstone adds a tombstone for a key that is not live. An import needs this when it knows that a key was
// deleted, but not what it was. seq and rev are as for Write.
func (s *Space[R]) InsertTombstone(key string, seq uint64, rev int64, r R) *Version[R] {
	v := s.maker.version(key, s.Get(key), r)
	v.setStamp(seq, rev, true)
	s.put(v)
	return v
}

// put makes v the newest version of its key.
func (s *Space[R]) put(v *Version[R]) {
	invariant.Assert(v.Seq() > s.seq && v.Rev >= s.rev && !s.IsBelowFloor(v), "versions are written in order and above the floor")
	s.changing = true
	if v.prev == nil {
		s.keys.add(v)
	} else {
		s.keys.replace(v.prev, v)
	}
	s.enter(v)
	s.changing = false
}

// IsBroken returns whether a panic has interrupted a change. The space must not be used then.
func IsBroken[R any](s *Space[R]) bool { return s.changing }

// enter adds a version to the log and the sums.
func (s *Space[R]) enter(v *Version[R]) {
	s.log.push(v, s.sums.freeable, (v.prev.Live() == nil) != v.Deleted())
	s.sums.add(v)
	s.setNewest(v.Seq(), v.Rev)
}

// Rollback undoes every change with a Seq above seq, newest first, as if it had never happened. There must be no view
// above seq, and nothing above it may have been reclaimed.
func (s *Space[R]) Rollback(seq uint64) {
	for s.log.len() > 0 {
		v := s.log.last()
		if v.Seq() <= seq {
			break
		}
		invariant.Assert(!s.IsBelowFloor(v), "what is undone is not below the floor")
		s.changing = true
		if last := len(s.toPack) - 1; last >= 0 && s.toPack[last] == v {
			s.toPack[last], s.toPack = nil, s.toPack[:last]
		}
		s.log.pop()
		s.sums.subtract(v)
		s.undo(v)
		s.undone++
		s.changing = false
	}
	if s.log.len() == 0 {
		s.setNewest(s.floorSeq, s.floor)
		return
	}
	s.setNewest(s.log.last().Seq(), s.log.last().Rev)
}

// undo makes the version before v the newest again. If that version can no longer be read, it removes the key.
func (s *Space[R]) undo(v *Version[R]) {
	p := v.prev
	if p == nil || p.Deleted() && !s.log.holds(p) {
		s.keys.remove(v)
		return
	}
	s.keys.replace(v, p)
}

// Ascend calls fn with the newest version of each key, in byte order, beginning at from, until fn returns false. This
// includes keys that have no version at the reader's sequence number. fn must not change the space.
func (s *Space[R]) Ascend(from string, fn func(newest *Version[R]) bool) {
	s.keys.ascend(from, fn)
}

// AscendLive is like Ascend, but leaves out the keys whose newest version is a tombstone. They cost nearly no time.
func (s *Space[R]) AscendLive(from string, fn func(newest *Version[R]) bool) {
	s.keys.index.ascendLive(from, func(n keyNumber) bool { return fn(s.keys.heads.at(n)) })
}

// Sizes are the sizes of a space. They do not depend on how far Reclaim has come.
type Sizes struct {
	// Keys is the number of live keys.
	Keys int
	// Live is the size of their newest versions, as Shape.Size returns it.
	Live int64
	// History is the size of all other versions that are readable above the floor, including tombstones.
	History int64
}

// Sizes returns the current sizes.
func (s *Space[R]) Sizes() Sizes {
	return Sizes{Keys: s.sums.liveKeys, Live: s.sums.live, History: s.sums.freeable - s.sums.freed}
}
