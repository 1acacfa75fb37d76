package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// Restored is the state at a moment.
type Restored struct {
	Machine *state.Machine
	// Point is where the state is.
	Point apply.Point
	// Files is how many files were read.
	Files int
	// Skipped has the errors of snapshots that could not be read, so that an older one was used.
	Skipped []error
	// Unread is the error of the file after the moment. It may have more changes with the same time or revision.
	Unread error
	// EndsBeforeTarget says that the target is a time after the end of the backups.
	EndsBeforeTarget bool
}

// Restore returns the state at a moment. The seed is for state.New.
func (s Series) Restore(ctx context.Context, target Target, seed uint64) (r Restored, err error) {
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return r, err
	}
	if len(snapshots) == 0 {
		return r, fmt.Errorf("%s has no snapshot yet", s)
	}
	if target.TimeMS != 0 {
		if target, err = s.locate(ctx, target, snapshots); err != nil {
			return r, err
		}
	}
	base := len(snapshots) - 1
	for base >= 0 && target.isPassedBy(snapshots[base].Point) {
		base--
	}
	if base < 0 {
		return r, fmt.Errorf("%s does not go back to %s: its oldest moment is %s", s, target, AtFlag(snapshots[0].Point))
	}
	var skipped []error
	for ; base >= 0; base-- {
		r, err = s.restoreFrom(ctx, snapshots[base:], target, seed)
		if err == nil {
			r.Skipped = skipped
			return r, nil
		}
		skipped = append(skipped, err)
		if _, is := errors.AsType[snapshotError](err); !is || ctx.Err() != nil || errors.Is(err, errNoKey) || errors.Is(err, archive.ErrNoMemory) {
			break
		}
	}
	return r, errors.Join(skipped...)
}

// snapshotError says that a snapshot cannot be read.
type snapshotError struct{ error }

// Unwrap returns the cause.
func (e snapshotError) Unwrap() error { return e.error }

// logError says that a file of the log cannot be used.
type logError struct{ error }

// Unwrap returns the cause.
func (e logError) Unwrap() error { return e.error }

// restoreFrom restores a moment from the first of some snapshots, and the log behind it.
func (s Series) restoreFrom(ctx context.Context, snapshots []File, target Target, seed uint64) (r Restored, err error) {
	base := snapshots[0]
	logs, err := s.Logs(ctx, base.Index)
	if err != nil {
		return r, err
	}
	all := chain(base.Point, logs)
	files := all
	end, isShort := endOf(base, logs), false
	last := len(files) // the file after the last one that does not pass the target: zxids can run back
	for last > 0 && target.isPassedBy(files[last-1].Point) {
		last--
	}
	if last < len(files) {
		files = files[:last+1]
	} else if !target.isAt(end.Point) {
		if err := s.checkEnd(end, target, logs, snapshots); err != nil {
			return r, err
		}
		isShort = target.TimeMS != 0
	}
	m, err := s.replayTo(ctx, target, replayPlan{base, files, all[len(files):]}, seed)
	if _, isOfLog := errors.AsType[logError](err); isOfLog && last < len(files) && target.isAt(endOf(base, files[:last]).Point) {
		r.Unread, files = err, files[:last]
		m, err = s.replayTo(ctx, target, replayPlan{base: base, files: files}, seed)
	}
	if err != nil {
		return r, err
	}
	return Restored{Machine: m, Point: apply.PointOf(m), Files: 1 + len(files), Unread: r.Unread, EndsBeforeTarget: isShort}, nil
}

// checkEnd is for a target that the log does not reach. That is no error if the series ends there and the target is a
// time, because a cluster without writes sends nothing.
func (s Series) checkEnd(end File, target Target, logs, snapshots []File) error {
	isLater := func(f File) bool { return f.Index > end.Index }
	switch next := slices.IndexFunc(snapshots, isLater); {
	case next >= 0 && !target.isPassedBy(snapshots[next].Point): // Restore has tried that one.
		return fmt.Errorf("%s has no log for %s: the last moment before the unreadable snapshot is %s", s, target, AtFlag(end.Point))
	case next >= 0:
		return fmt.Errorf("%s has no log for %s: the nearest moments that it has are %s and %s", s, target, AtFlag(end.Point), AtFlag(snapshots[next].Point))
	case slices.ContainsFunc(logs, isLater):
		return fmt.Errorf("%s lacks the log after entry %d, so its later files cannot be used: the newest moment that it has is %s",
			s, end.Index, AtFlag(end.Point))
	case target.Revision != 0 || target.Zxid != 0:
		return fmt.Errorf("%s does not have %s: it ends at %s", s, target, Describe(end.Point))
	}
	return nil
}
