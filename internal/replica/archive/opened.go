package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// ErrTooOld says that a moment is before everything that the archive has.
var ErrTooOld = errors.New("the archive does not go back that far")

// errDamagedBase says that the archive has given up a snapshot. The chain before it may have the moment.
var errDamagedBase = errors.New("a snapshot of the history is damaged")

// openedTime is how long a state stays in memory after it was last asked for.
const openedTime = time.Minute

// opened is the state that was opened last. People look at the same time again and again.
type opened struct {
	sync.Mutex // held while a state is opened: only one is in memory

	from uint64 // the snapshot at which it begins
	// skipped is the moment up to which the view may lack history; nil if it has all since that snapshot.
	skipped *state.Moment
	view    *state.View
	timer   *time.Timer
}

// At returns a state whose history includes a moment. applied is up to where the log may be
// read. For a moment after that, it returns the state there. The state does not change.
func (a *Archive) At(ctx context.Context, m state.Moment, applied uint64) (state.View, error) {
	if a.opts.Age == 0 {
		return state.View{}, ErrTooOld
	}
	a.opened.Lock()
	defer a.opened.Unlock()
	if err := ctx.Err(); err != nil {
		return state.View{}, err
	}
	o := &a.opened
	for again := true; ; again = false {
		parts := a.find(m, applied)
		if o.view != nil && o.from == parts[0].From.Index && m.IsUntil(o.view.Moment()) && (o.skipped == nil || !m.IsUntil(*o.skipped)) {
			break
		}
		o.view = nil // It may take as much memory as the next one.
		err := a.load(ctx, parts, m)
		switch isGone := errors.Is(err, raft.ErrCompacted); {
		case again && (isGone || errors.Is(err, fs.ErrNotExist)):
			continue // The log has got a part meanwhile, or old files were removed.
		case errors.Is(err, errDamagedBase):
			continue
		case isGone:
			return state.View{}, ErrTooOld // A snapshot from another member has replaced the log.
		case errors.Is(err, ErrNoMemory):
			return state.View{}, fmt.Errorf("%w: ask a member with more, or look into a backup", err)
		case err != nil:
			return state.View{}, fmt.Errorf("read the archive: %w", err)
		}
		break
	}
	if o.timer != nil {
		o.timer.Stop()
	}
	o.timer = time.AfterFunc(openedTime, a.releaseOpened)
	return *o.view, nil
}

// releaseOpened frees the memory of the state that was opened last.
func (a *Archive) releaseOpened() {
	a.opened.Lock()
	defer a.opened.Unlock()
	a.opened.view = nil
}

// find returns the chain with a moment. What is newer than all parts is still in the log of the member: that part has
// no file.
func (a *Archive) find(m state.Moment, applied uint64) []part {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.IndexFunc(a.parts, func(p part) bool { return m.IsUntil(p.To.Moment) }); i >= 0 {
		first, end := a.chainOf(i)
		return slices.Clone(a.parts[first:end])
	}
	_, last := a.opts.Log.Bounds() // What is applied may not be on this disk yet.
	p := part{Span: Span{From: a.last}}
	p.To.Index = min(applied, last)
	return []part{p}
}

// windowBytes is how much more history an opened state has than the member had at that time. It may be an eighth of
// the memory, up to windowBytesMax: a search replays the chain again for each window.
const windowBytes, windowBytesMax = 32 << 20, 1 << 30

// load replays a chain in windows, and sets a.opened to the first window that reaches a moment. Within a window nothing
// is reclaimed, so all its moments can be read.
func (a *Archive) load(ctx context.Context, parts []part, m state.Moment) error {
	r, err := a.loadBase(ctx, parts[0].From)
	if isDamage(err) && a.dropBase(parts[0].name) {
		return errDamagedBase
	}
	if err != nil {
		return a.reportIfNewest(parts[0].From, err)
	}
	o, floors := &a.opened, r.Machine.Floors()
	window, used := int(min(max(a.opts.MemoryBytes/8, windowBytes), windowBytesMax)), 0
	o.from, o.skipped = parts[0].From.Index, nil
	step := func(e *raftpb.Entry) error {
		now := r.Machine.View().Moment()
		if used >= window {
			if m.IsUntil(now) {
				return ErrStop
			}
			r.Machine.Reclaim(math.MaxInt, math.MaxUint64)
			floors, used, o.skipped = r.Machine.Floors(), 0, new(now)
		}
		e.Data = bytes.Clone(e.Data) // The log reuses its buffer.
		err := r.Apply(e)
		used += r.bytesSince(now.Change, e)
		return err
	}
	for i := 0; i < len(parts) && err == nil; i++ {
		err = r.Run(ctx, a.pages(parts[i]), parts[i].To, step)
		if err != nil && !errors.Is(err, ErrStop) && i > 0 && m.IsUntil(parts[i-1].To.Moment) {
			return a.load(ctx, parts[:i], m) // The moment does not need the part that has failed.
		}
	}
	if err != nil && !errors.Is(err, ErrStop) {
		return err
	}
	r.Machine.Reopen(floors)
	o.view = new(r.Machine.View())
	return nil
}

// reportIfNewest asks for another snapshot if the next start would fail on this one. It returns the error for the user.
func (a *Archive) reportIfNewest(base apply.Point, err error) error {
	a.mu.Lock()
	isNewest := base.Index == a.last.Index
	a.mu.Unlock()
	_, isCorrupt := errors.AsType[*snapshot.CorruptError](err)
	if !isNewest || a.opts.ReportUnreadable == nil || !isCorrupt && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	a.opts.ReportUnreadable(base.Index, err)
	return fmt.Errorf("%s is damaged or missing, so okapi writes a new snapshot: try again, and check the disk", a.snapshotName(base))
}

func (a *Archive) loadBase(ctx context.Context, at apply.Point) (*Replay, error) {
	name := a.snapshotName(at)
	if err := snapshot.CheckCluster(a.opts.FS, name, a.opts.Cluster, 0); err != nil {
		return nil, err
	}
	file, err := snapshot.Open(a.opts.FS, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	r := &Replay{Seed: a.opts.Seed, CheckMemory: a.opts.CheckMemory}
	return r, r.Load(ctx, file, name, at.Index)
}
