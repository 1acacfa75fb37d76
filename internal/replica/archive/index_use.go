package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

func (a *Archive) hasIndex() bool { return a.opts.Age > 0 && a.opts.Read != nil }

func (a *Archive) indexes() []*index {
	if !a.hasIndex() {
		return nil
	}
	return []*index{&a.keys, &a.znodes}
}

// Indexed returns the change up to which the index has read. The member must not free later versions. It never waits.
func (a *Archive) Indexed() uint64 { return min(a.keys.seq.Load(), a.znodes.seq.Load()) }

// UpdateIndex adds the changes that the member has applied. Call it several times a second.
func (a *Archive) UpdateIndex(ctx context.Context) {
	for _, x := range a.indexes() {
		x.catchUp(ctx)
	}
}

// FlushIndex writes the whole index to the disk. Call it before a snapshot: a start has only the changes in there.
func (a *Archive) FlushIndex(ctx context.Context) {
	for _, x := range a.indexes() {
		x.catchUp(ctx)
		x.flush()
	}
}

func (a *Archive) indexBytes() int64 { return a.keys.bytes.Load() + a.znodes.bytes.Load() }

// trimIndex removes the runs that are older than the history, and more until they fit the space that the parts leave.
func (a *Archive) trimIndex() {
	if a.indexBytes() == 0 {
		return
	}
	if oldest, err := a.oldestFloors(); err == nil {
		a.keys.dropUntil(oldest.keys)
		a.znodes.dropUntil(oldest.znodes)
	}
	a.mu.Lock()
	room := a.bytesMax() - a.size()
	a.mu.Unlock()
	a.shrinkIndexTo(room)
}

// shrinkIndexTo removes the oldest runs of the larger index, until both fit.
func (a *Archive) shrinkIndexTo(most int64) {
	for a.indexBytes() > max(most, 0) {
		if a.keys.bytes.Load() > a.znodes.bytes.Load() {
			a.keys.dropOldest()
		} else {
			a.znodes.dropOldest()
		}
	}
}

// floors are the changes at which the history in a snapshot begins.
type floors struct {
	snapshot     string
	keys, znodes uint64
}

// oldestFloors returns where the history on disk begins.
func (a *Archive) oldestFloors() (floors, error) {
	a.mu.Lock()
	f := floors{snapshot: a.snapshotName(a.last)}
	if len(a.parts) > 0 {
		f.snapshot = a.snapshotName(a.parts[0].From)
	}
	a.mu.Unlock()
	if known := a.floors.Load(); known != nil && known.snapshot == f.snapshot {
		return *known, nil
	}
	file, err := snapshot.Open(a.opts.FS, f.snapshot)
	if err != nil {
		return f, err
	}
	defer file.Close()
	if f.keys, f.znodes, err = state.LoadFloors(file); err == nil {
		a.floors.Store(&f)
	}
	return f, err
}

// Excerpt returns the past of one name from the index. If it returns false, use At. Calls run one at a time, so that
// they take one CPU at most.
func (a *Archive) Excerpt(ctx context.Context, q state.ExcerptQuery) (v state.View, found bool) {
	if !a.hasIndex() {
		return v, false
	}
	select {
	case a.excerpting <- struct{}{}:
		defer func() { <-a.excerpting }()
	case <-ctx.Done():
		return v, false
	}
	floors, err := a.oldestFloors()
	x, oldest := &a.keys, floors.keys
	if q.Node {
		x, oldest = &a.znodes, floors.znodes
	}
	if a.UpdateIndex(ctx); err != nil {
		return v, false
	}
	e, runs := x.beginExcerpt(q, oldest)
	if e == nil || !x.searchRuns(ctx, runs, q.Name, e) {
		return v, false
	}
	if v, err = e.View(); err != nil {
		a.opts.Logger.Warn("the index of the history does not fit the data, and is removed: reads of the past are slower", "error", err)
		x.dropUntil(x.seq.Load())
	}
	return v, err == nil
}

// searchWorkMax is how long a search works between two breaks. With two CPUs, writers wait that long several times.
const searchWorkMax = 200 * time.Microsecond

// searchRuns gives an Excerpt the deltas that it needs, and reports whether it could. A damaged run is removed.
func (x *index) searchRuns(ctx context.Context, runs []run, name string, e state.Excerpt) bool {
	var buffers snapshot.Buffers
	breaks := clock.Breaks{WorkMax: searchWorkMax}
	for _, r := range slices.Backward(runs) {
		breaks.MaybeTake()
		more, err := r.search(x.a.opts.FS, &buffers, name, e.Add)
		if _, isDamaged := errors.AsType[*snapshot.CorruptError](err); isDamaged || errors.Is(err, fs.ErrNotExist) {
			x.a.opts.Logger.Warn("a file of the index cannot be read: reads of the past are slower", "file", r.name, "error", err)
			x.dropUntil(r.To)
		}
		if err != nil || ctx.Err() != nil {
			return false
		}
		if !more {
			break
		}
	}
	return true
}
