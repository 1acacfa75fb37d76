package mvcc

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Floor returns the lowest revision that can be read.
func (s *Space[R]) Floor() int64 { return s.floor }

// SetFloor makes rev the lowest revision that can be read. If rev is not above the current floor, it does nothing.
// Reclaim frees the memory. After SetFloor, only readers with a pinned sequence number may read below the floor.
func (s *Space[R]) SetFloor(rev int64) {
	if rev <= s.floor {
		return
	}
	s.floor, s.cut = rev, 0
	s.sums.freed, s.sums.throughFloor = s.amountsBefore(s.position(rev)), s.amountsBefore(s.position(rev+1))
}

// Cut returns the sequence number up to which the versions of the floor's own revision are below the floor, or 0.
func (s *Space[R]) Cut() uint64 { return s.cut }

// SetCut raises the floor within its revision. No version of a later revision may have a sequence number up to seq, now
// or later. If seq is not above the current cut, it does nothing.
func (s *Space[R]) SetCut(seq uint64) {
	if seq <= s.cut {
		return
	}
	s.cut = seq
	s.sums.freed = s.amountsBefore(s.position(s.floor))
}

// IsBelowFloor returns whether a version was written before the history begins.
func (s *Space[R]) IsBelowFloor(v *Version[R]) bool { return v.Rev < s.floor || v.Seq() <= s.cut }

// setNewest notes the newest version, after the sums have counted it.
func (s *Space[R]) setNewest(seq uint64, rev int64) {
	if s.seq, s.rev = seq, rev; rev <= s.floor {
		s.sums.throughFloor = s.sums.freeable
	}
}

// HistoryAboveFloor is Sizes.History without the tombstones at the floor, and without the versions that were replaced
// there. Unlike that, it is the same in a space that was loaded without those versions.
func (s *Space[R]) HistoryAboveFloor() int64 { return s.sums.freeable - s.sums.throughFloor }

// Reopen makes an earlier floor the floor again. Nothing may have been reclaimed since, and nothing may be written
// later.
func (s *Space[R]) Reopen(floor int64, cut uint64) { s.floor, s.cut = floor, cut }

// position returns the position of the first log entry after the cut whose Rev is at least rev.
func (s *Space[R]) position(rev int64) int {
	return s.log.search(func(v *Version[R]) bool { return v.Rev >= rev && v.Seq() > s.cut })
}

// amountsBefore returns the sum of the amounts of all entries ever logged before position pos. It counts backwards,
// because earlier entries may have lost their predecessors.
func (s *Space[R]) amountsBefore(pos int) int64 {
	sum, end := s.sums.freeable, s.log.end
	if next := pos/chunkEntries + 1; next < len(s.log.chunks) {
		sum, end = s.log.chunks[next].before, next*chunkEntries
	}
	for ; pos < end; pos++ {
		sum -= s.sums.amount(s.log.at(pos))
	}
	return sum
}

// CanRead returns whether a reader at seq can still read everything, even if seq is below the floor: nothing that it
// needs was reclaimed.
func (s *Space[R]) CanRead(seq uint64) bool { return seq >= s.floorSeq }

// SeqAt returns the last sequence number of revision rev. The state at rev is the one at SeqAt(rev). rev must not be
// below the floor.
func (s *Space[R]) SeqAt(rev int64) uint64 {
	invariant.Assert(rev >= s.floor, "history is read at or above the floor")
	pos := s.position(rev + 1)
	if pos == s.log.start {
		return s.floorSeq
	}
	return s.log.at(pos - 1).Seq()
}

// Changes calls fn for each log entry, in order, until fn returns false. It begins at the first entry after the cut
// whose Rev is at least fromRev, which must not be below the floor. fn must not change the space. A reader with a view
// must stop at the first version above its sequence number, because that can belong to an unfinished command.
func (s *Space[R]) Changes(fromRev int64, fn func(*Version[R]) bool) {
	invariant.Assert(fromRev >= s.floor, "changes are read at or above the floor")
	s.log.walk(s.position(fromRev), fn)
}

// ChangesAfter is like Changes, but begins at the first entry whose Seq is above seq. The caller must make sure that
// the changes it needs are not below the floor.
func (s *Space[R]) ChangesAfter(seq uint64, fn func(*Version[R]) bool) {
	s.log.walk(s.log.search(func(v *Version[R]) bool { return v.Seq() > seq }), fn)
}

// ChangesBack calls fn for each log entry, newest first, until fn returns false. It begins at the last entry whose Seq
// is not above seq. It can also visit entries below the floor. fn must not change the space.
func ChangesBack[R any](s *Space[R], seq uint64, fn func(*Version[R]) bool) {
	for pos := s.log.search(func(v *Version[R]) bool { return v.Seq() > seq }) - 1; pos >= s.log.start && fn(s.log.at(pos)); pos-- {
	}
}

// Reclaim frees the memory that no reader needs: neither one at or above the floor, nor one with a sequence number of
// at least oldestPinned. It removes at most steps log entries. more says whether there is more to remove. Results of
// other methods do not change, except that Get no longer returns a tombstone for removed keys.
func (s *Space[R]) Reclaim(steps int, oldestPinned uint64) (more bool) {
	for ; s.reclaimable(oldestPinned); steps-- {
		if steps <= 0 {
			return true
		}
		v := s.log.first()
		s.log.shift()
		s.cutBehind(v)
		if v.Deleted() && s.keys.newest(v) {
			s.keys.remove(v)
		}
	}
	return false
}

// ReclaimAtFloor frees the versions that were replaced at the floor. Only a reader of the floor's own changes notices:
// they lose their predecessors. It does nothing until Reclaim has finished, and has the same arguments and result.
func (s *Space[R]) ReclaimAtFloor(steps int, oldestPinned uint64) (more bool) {
	if s.log.len() == 0 || s.log.first().Rev != s.floor {
		return false
	}
	s.ChangesAfter(s.trimmedSeq, func(v *Version[R]) bool {
		if v.Rev > s.floor || v.Seq() > oldestPinned {
			return false
		}
		if more = steps <= 0; more {
			return false
		}
		if v.prev != nil && v.prev.Rev < s.floor {
			s.cutBehind(v)
		}
		s.trimmedSeq, steps = v.Seq(), steps-1
		return true
	})
	return more
}

// cutBehind makes v the oldest version of its key.
func (s *Space[R]) cutBehind(v *Version[R]) {
	s.floorSeq = max(s.floorSeq, v.Seq())
	s.keys.settle(v)
	s.keys.skipLists.cut(v.prev)
	v.prev = nil
}

// reclaimable returns whether no reader needs the oldest log entry.
func (s *Space[R]) reclaimable(oldestPinned uint64) bool {
	if s.log.len() == 0 {
		return false
	}
	v := s.log.first()
	return s.IsBelowFloor(v) && v.Seq() <= oldestPinned
}

// Loaded is a version in a snapshot. The fields are those of Version.
type Loaded[R any] struct {
	Seq     uint64
	Rev     int64
	Deleted bool
	By      uint32
	First   bool
	Record  R
}

// loadedVersion is a version with its sequence number. Sorting many of them then needs no access to the versions.
type loadedVersion[R any] struct {
	seq     uint64
	version *Version[R]
}

// Load adds versions of a key, oldest first, while the space is read from a snapshot. The space must have been empty
// before. If the key already has versions, the new ones come after them. All data is copied, except that a version
// shares its data with the one before it if both are the same memory. Load may change the list.
//
// Keys can come in any order; byte order is the fastest. Load returns the newest version of the key. Until LoadDone,
// only Get and Load may be called.
func (s *Space[R]) Load(name []byte, versions []Loaded[R]) (newest *Version[R]) {
	invariant.Assert(s.seq == 0, "a snapshot is loaded into an empty space")
	key := arena.String(name) // the versions copy the key
	newest = s.keys.table.get(key)
	s.packLoaded(versions, s.blob(newest))
	for i := range versions {
		l := &versions[i]
		v := s.loadVersion(key, newest, versions[:i+1])
		v.setStamp(l.Seq, l.Rev, l.Deleted)
		v.SetAuthor(l.By, l.First)
		invariant.Assert(newest == nil || newest.Seq() < l.Seq, "the versions of a key are loaded in their order")
		if newest == nil {
			s.keys.add(v)
		} else {
			s.keys.replace(newest, v)
		}
		newest = v
		s.loading = append(s.loading, loadedVersion[R]{l.Seq, v})
	}
	return newest
}

// loadVersion makes the last of the versions. prev was made from the one before, if there is one.
func (s *Space[R]) loadVersion(key string, prev *Version[R], versions []Loaded[R]) *Version[R] {
	last := len(versions) - 1
	r := &versions[last].Record
	if blob := s.maker.shape.Blob; blob != nil && blob(r).MayPack() { // packLoaded has copied it.
		v, _ := newVersion(key, prev, r, 0)
		return v
	}
	if s.maker.next = *r; last > 0 {
		s.maker.share(&s.maker.next, &versions[last-1].Record, prev)
	}
	return s.maker.version(key, prev, s.maker.next)
}

// LoadDone ends loading. It builds the log, sets the floor, and drops versions that are not readable above the floor.
// cut and floorSeq are the results of Cut and SeqAt(floor) when the snapshot was taken.
func (s *Space[R]) LoadDone(floor int64, cut, floorSeq uint64) {
	slices.SortFunc(s.loading, func(a, b loadedVersion[R]) int { return cmp.Compare(a.seq, b.seq) })
	for _, d := range s.loading {
		s.enter(d.version)
	}
	s.loading = nil
	s.SetFloor(floor)
	s.SetCut(cut)
	s.Reclaim(s.log.len(), s.seq)
	s.floorSeq = max(s.floorSeq, floorSeq)
	s.seq, s.rev = max(s.seq, s.floorSeq), max(s.rev, s.floor)
}

// OpenFloor lets CanRead go back to before the first change at the floor. Call it after LoadDone, if the snapshot had
// the versions that were replaced there.
func (s *Space[R]) OpenFloor() {
	if s.log.len() > 0 && s.log.first().Rev == s.floor {
		s.floorSeq = min(s.floorSeq, s.log.first().Seq()-1)
	}
}
