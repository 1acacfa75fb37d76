package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// replay loads a snapshot, and applies the log after it.
//
// A restore to a moment takes two replays. The first one applies whole files, so that it can compare their digests, and
// notes the last place that is not past the target. The second one stops there. One is not enough: the revision and
// zxid of a command are known only after it was applied.
//
// A leader with a corrupt state writes the right entries, but wrong digests. So a digest that differs is an error only
// if no later file has the right one.
type replay struct {
	archive.Replay
	series Series
	// target and found are for the first replay, and stop is for the second one.
	target      Target
	found, stop stopPoint
	times       state.TimeSearch[apply.Point]
}

// stopPoint is a place in the log: after the first commands of an entry. The zero value is no place.
type stopPoint struct {
	index    uint64
	commands int
}

// replayPlan is a snapshot, and the log after it. The later files are read only to confirm the others.
type replayPlan struct {
	base         File
	files, later []File
}

// replayTo returns the state at a target, which is within the snapshot and the files of a plan.
func (s Series) replayTo(ctx context.Context, target Target, plan replayPlan, seed uint64) (*state.Machine, error) {
	empty := archive.Replay{Seed: seed, CheckMemory: s.checkMemory, SkipsDigests: s.SkipsDigests}
	r := replay{Replay: empty, series: s, target: target}
	r.times.At = target.TimeMS
	err := r.run(ctx, plan)
	if err == nil && target.TimeMS != 0 {
		r.found.index, err = target.only(&r.times)
		r.found.index++
	}
	switch {
	case err != nil:
		return nil, err
	case r.found == r.here():
		return r.Machine, nil
	case r.found == stopPoint{}:
		return nil, fmt.Errorf("%s has no complete tree at %s: the cluster was copying the ZooKeeper that it follows", s, target)
	}
	r = replay{Replay: empty, series: s, stop: r.found}
	err = r.run(ctx, replayPlan{base: plan.base, files: slices.Concat(plan.files, plan.later)})
	return r.Machine, err
}

// run loads a snapshot and applies files of the log.
func (r *replay) run(ctx context.Context, plan replayPlan) error {
	if err := r.load(ctx, plan.base); err != nil {
		return snapshotError{err}
	}
	r.note(nil)
	good, step := plan.base, r.applyEntry
	var unconfirmed error // of the first file after good
	for i, f := range slices.Concat(plan.files, plan.later) {
		if i >= len(plan.files) {
			if unconfirmed == nil {
				break
			}
			step = r.Apply
		}
		err := r.applyFile(ctx, f, step)
		switch {
		case errors.Is(err, archive.ErrStop):
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			good, unconfirmed = f, nil
			continue
		}
		unconfirmed = cmp.Or(unconfirmed, fmt.Errorf("%w; the last moment before this file is %s", logError{err}, AtFlag(good.Point)))
		if !errors.Is(err, archive.ErrDigest) {
			break
		}
	}
	return unconfirmed
}

// load loads a snapshot. That compares its digest.
func (r *replay) load(ctx context.Context, base File) error {
	file, err := r.series.open(ctx, base)
	if err != nil {
		return err
	}
	defer file.Close()
	return r.Load(ctx, file, r.series.String()+"/"+base.Name, base.Index)
}

// applyFile applies the entries of a file that are new, and compares the digest.
func (r *replay) applyFile(ctx context.Context, f File, step func(*raftpb.Entry) error) error {
	file, err := r.series.open(ctx, f)
	if err != nil {
		return err
	}
	defer file.Close()
	span, entries, err := archive.ReadPart(file)
	if err == nil {
		span.To.Index = f.Index                    // The restore was planned by the name.
		span.To.Digest = cmp.Or(span.To.Digest, 1) // Each file of a backup has one, so Run must compare.
		err = r.Run(ctx, entries, span.To, step)
	}
	if err != nil {
		return fmt.Errorf("%s/%s: %w", r.series, f.Name, err)
	}
	return nil
}

// applyEntry applies the next entry, or returns archive.ErrStop.
func (r *replay) applyEntry(e *raftpb.Entry) error {
	if e.GetIndex() == r.stop.index {
		return r.applyFirst(e, r.stop.commands)
	}
	if err := r.Apply(e); err != nil {
		return err
	}
	r.note(r.Applier.Results())
	r.Applier.Reclaim(1)
	return nil
}

// here returns the place after the last applied entry.
func (r *replay) here() stopPoint {
	index, _ := r.Machine.Index()
	return stopPoint{index: index + 1}
}

// note sets found if the last entry has a place that is not past the target. results are those of its commands.
func (r *replay) note(results []state.Result) {
	if r.target.Zxid != 0 && r.Machine.View().Following().Phase == command.Copying {
		return // The zxid stands still while the tree changes.
	}
	now := apply.PointOf(r.Machine)
	if r.target.TimeMS != 0 { // All commands of an entry have the same time.
		if now.Index >= r.target.after {
			r.times.Add(now.TimeMS, now)
		}
		return
	}
	if !r.target.isPassedBy(now) {
		r.found = r.here()
		return
	}
	before := slices.IndexFunc(results, func(done state.Result) bool {
		return r.target.isPassedBy(apply.Point{Moment: state.Moment{Revision: done.Revision}, Zxid: done.Zxid})
	})
	if before < 0 {
		before = len(results) // The revision has moved by itself, after the last command.
	}
	if before > 0 {
		r.found = stopPoint{now.Index, before}
	}
}

// applyFirst applies the first n commands of an entry, and returns archive.ErrStop.
func (r *replay) applyFirst(e *raftpb.Entry, n int) error {
	if n == 0 {
		return archive.ErrStop
	}
	if e.GetType() == raftpb.EntryNormal { // A change of members cannot be divided.
		var batch command.Batch
		if err := command.DecodeBatch(e.GetData(), &batch); err != nil {
			return err
		}
		batch.Proposals = batch.Proposals[:n]
		e.Data = command.AppendBatch(nil, &batch)
	}
	if err := r.Apply(e); err != nil {
		return err
	}
	return archive.ErrStop
}
