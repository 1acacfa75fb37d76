package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// spaceFormat says how the versions of one space are written.
type spaceFormat[R any] struct {
	kind  uint8
	floor int64
	cut   uint64 // see mvcc.Space.Cut
	data  func(*R) arena.Blob
	bits  func(r, before *R) byte  // what a version shares with the one before
	write func(*encoder, *R, byte) // encodes the rest
	// across returns what the first version of a key may share with the last one of the key before.
	across func(last *R) R
	// freesFloor leaves out the versions that were replaced at the floor.
	freesFloor bool
	// check is a method of exportCheck.
	check func(v *mvcc.Version[R], isLive bool)
}

// exportSpace writes the keys of one space.
func exportSpace[R any](x *export, sp *mvcc.Space[R], f spaceFormat[R]) {
	var keys, kept []*mvcc.Version[R]
	last := new(R)
	x.check.key = ""
	for from, more := "", true; more && x.err == nil; {
		keys, more = keys[:0], false
		sp.Ascend(from, func(newest *mvcc.Version[R]) bool {
			if len(keys) == x.steps.bounds.StepKeys {
				from, more = newest.Key(), true
				return false
			}
			keys = append(keys, newest)
			return true
		})
		// Versions do not change, and Reclaim waits: the machine may run at any point from here on.
		for _, newest := range keys {
			if kept = f.versionsToExport(newest, x.view.seq, kept[:0], &x.steps); len(kept) > 0 {
				last = exportKey(x, f, kept, last)
			}
		}
		if cap(kept) > 1<<16 {
			kept = nil
		}
	}
}

// versionsToExport appends the versions of a key that the snapshot has, newest first. These are the versions at or
// above the floor and, unless it is a tombstone, the one before. Reads at the floor find that one, and the size of the
// history counts it. With freesFloor, one that was replaced at the floor is left out.
func (f spaceFormat[R]) versionsToExport(v *mvcc.Version[R], seq uint64, kept []*mvcc.Version[R], p *stepper) []*mvcc.Version[R] {
	for ; v != nil; v = v.Prev() {
		p.step(0)
		if v.Seq() > seq {
			continue
		}
		if v.Rev >= f.floor && v.Seq() > f.cut {
			kept = append(kept, v)
			continue
		}
		if isFreed := f.freesFloor && len(kept) > 0 && kept[len(kept)-1].Rev == f.floor; !v.Deleted() && !isFreed {
			kept = append(kept, v)
		}
		break
	}
	return kept
}

// exportKey writes the versions of a key, oldest first; in kept, they are newest first. It writes as many records as it
// takes, but a single one if there may be programs that read no more. last is the last version that was written before.
// The result is the last one written now.
func exportKey[R any](x *export, f spaceFormat[R], kept []*mvcc.Version[R], last *R) *R {
	single := x.format < formatSplitKeys
	if single && !reserve(x, f, kept) {
		x.err = ErrLongHistory
		return last
	}
	x.check.beginKey(kept[0].Key())
	var older *mvcc.Version[R]
	start := f.across(last)
	before, size := &start, 0
	for i, v := range slices.Backward(kept) {
		if size == 0 {
			x.enc.string(x.check.key)
			if single {
				x.enc.uint(uint64(len(kept)))
			}
		}
		at := len(x.enc.b)
		f.version(x, v, before)
		checkVersion(&x.check, v, older)
		f.check(v, i == 0 && !v.Deleted())
		bytes := len(x.enc.b) - at
		size += bytes
		if i == 0 || !single && size >= x.steps.bounds.RecordBytes {
			if !single {
				x.enc.b[at] |= versionLast
			}
			x.record(f.kind)
			size = 0
		}
		older, before = v, &v.Record
		x.steps.step(bytes)
	}
	return before
}

// version appends one version.
func (f spaceFormat[R]) version(x *export, v *mvcc.Version[R], before *R) {
	e, b := &x.enc, f.bits(&v.Record, before)
	if v.Deleted() {
		b |= versionDeleted
	}
	if x.format >= formatAuthors {
		b |= x.authors.bits(v.Author(), v.First())
	}
	e.byte(b)
	e.uint(v.Seq())
	e.ints(v.Rev)
	if b&versionByOther != 0 {
		x.authors.write(e, &x.view.m.authors, v.Author())
	}
	f.write(e, &v.Record, b)
}

// singleBytes is how large a record may be for programs that read a single one for each key. versionBytes is about what
// a version takes in it in addition to its data.
const (
	singleBytes  = 1 << 30
	versionBytes = 64
)

// reserve makes room for all versions of a key in one record, so that the record is not copied as it grows. It returns
// false if they are too large for one.
func reserve[R any](x *export, f spaceFormat[R], kept []*mvcc.Version[R]) bool {
	bytes := 0
	var before arena.Blob
	for _, v := range kept {
		data := f.data(&v.Record)
		if dataBits(data, before)&versionSharesData == 0 {
			bytes += data.Len()
		}
		bytes += versionBytes
		before = data
		x.steps.step(0)
	}
	if bytes > singleBytes {
		return false
	}
	x.enc.b = slices.Grow(x.enc.b, bytes)
	return true
}
