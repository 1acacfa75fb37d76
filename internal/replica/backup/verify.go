package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// VerifyAll loads each snapshot, applies the log up to the next one, and compares all digests. A damaged file does not
// hide those after the next snapshot. If the leader prunes a file meanwhile, it starts again. It returns the newest
// state, which counts only without an error.
func (s Series) VerifyAll(ctx context.Context, seed uint64) (newest *state.Machine, _ error) {
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	var failures []error
	for i, base := range snapshots {
		logs, err := s.Logs(ctx, base.Index)
		if err != nil {
			return nil, errors.Join(append(failures, err)...)
		}
		all := chain(base.Point, logs)
		files := slices.DeleteFunc(slices.Clone(all), func(f File) bool { return i+1 < len(snapshots) && f.From >= snapshots[i+1].Index })
		r := replay{Replay: archive.Replay{Seed: seed}, series: s}
		switch err = r.run(ctx, replayPlan{base, files, all[len(files):]}); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, errNoKey):
			return nil, errors.Join(append(failures, err)...)
		case err != nil && s.hasLost(ctx, append(files, base)):
			return s.VerifyAll(ctx, seed)
		}
		failures = append(failures, err)
		if i == len(snapshots)-1 { // An older one would double the memory.
			newest = r.Machine
		}
	}
	return newest, errors.Join(failures...)
}

// hasLost reports whether one of some files is no longer listed.
func (s Series) hasLost(ctx context.Context, files []File) bool {
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return false
	}
	logs, err := s.Logs(ctx, 0)
	return err == nil && slices.ContainsFunc(files, func(f File) bool { return !slices.Contains(snapshots, f) && !slices.Contains(logs, f) })
}

// VerifySnapshots returns an error if a series has log, but no snapshot. List leaves out such a series.
func (p Place) VerifySnapshots(ctx context.Context) error {
	all, err := p.Series(ctx)
	for _, s := range all {
		l, failed := s.listing(ctx)
		if failed == nil && l.Files > 0 && l.Snapshots == 0 {
			failed = fmt.Errorf("%s has no snapshot, so its writes cannot be restored: if its cluster runs, see okapi status", s)
		}
		err = errors.Join(err, failed)
	}
	return err
}
