package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/snapshot"
)

// ErrTooOld says that a moment is before everything that the archive has.
var ErrTooOld = errors.New("the archive does not go back that far")

// openedTime is how long a state stays in memory after it was last asked for.
const openedTime = time.Minute

// opened is the state that was opened last. People look at the same time again and again.
type opened struct {
	sync.Mutex // held while a state is opened: only one is in memory

	from  uint64 // the snapshot at which it begins
	view  *state.View
	timer *time.Timer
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
		p := a.find(m, applied)
		if o.view != nil && o.from == p.From.Index && m.IsUntil(state.MomentOf(*o.view)) {
			break
		}
		o.view = nil // It may take as much memory as the next one.
		v, err := a.load(ctx, &p)
		if p.name == "" && errors.Is(err, raft.ErrCompacted) {
			if again {
				continue // This part of the log may have got a file meanwhile.
			}
			return state.View{}, ErrTooOld // A snapshot from another member has replaced the log.
		}
		if err != nil {
			return state.View{}, fmt.Errorf("read the archive: %w", err)
		}
		o.view, o.from = &v, p.From.Index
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

// find returns the part with a moment. What is newer than all parts is still in the log of the member: that part has no
// file.
func (a *Archive) find(m state.Moment, applied uint64) part {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.parts {
		if m.IsUntil(p.To.Moment) {
			return p
		}
	}
	_, last := a.opts.Log.Bounds() // What is applied may not be on this disk yet.
	p := part{Span: Span{From: a.last}}
	p.To.Index = min(applied, last)
	return p
}

// load loads the snapshot at which a part begins, and applies its entries. Nothing is reclaimed, so everything in
// between can be read.
func (a *Archive) load(ctx context.Context, p *part) (v state.View, err error) {
	if err := snapshot.CheckCluster(a.opts.FS, a.snapshotName(p.From), a.opts.Cluster, 0); err != nil {
		return v, err
	}
	m, conf, err := apply.ReadSnapshot(a.opts.FS, a.snapshotName(p.From), a.opts.Seed)
	if err != nil {
		return v, err
	}
	floors, applier := m.Floors(), apply.NewReplayer(m, conf)
	err = a.entries(p, func(entries []*raftpb.Entry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, e := range entries {
			e.Data = bytes.Clone(e.Data) // The state may refer to it.
		}
		_, err := applier.Apply(&consensus.Apply{Entries: entries})
		return err
	})
	if err != nil {
		return v, err
	}
	m.Reopen(floors)
	return m.View(), nil
}
