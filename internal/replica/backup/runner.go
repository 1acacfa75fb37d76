package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// logInterval is the time between two files of the log, and between two tries after an error.
	logInterval = 3 * time.Second
	// leaderPoll is how soon a new leader begins.
	leaderPoll = 500 * time.Millisecond
	// checkInterval is the longest time between two checks whether a snapshot is due.
	checkInterval = time.Minute
	// verifyInterval is the time between two tests of the backups, and verifyRetry that after a test that has failed.
	verifyInterval, verifyRetry = 24 * time.Hour, time.Hour
	// stopTime is how long a leader that stops or steps down may take to send the end of its log.
	stopTime = 3 * time.Second
)

// Status says how the backups are, as far as this member has made them.
type Status struct {
	// Active says that this member makes the backups now. Without it, only Complete is set.
	Active bool
	// Series is the location of the series; empty until the bucket has answered.
	Series string
	// Complete is the last time at which the series had everything that the member had applied. It is zero if that has
	// not been so yet. Lag is the time since then, or since the member began.
	Complete time.Time
	Lag      time.Duration
	// Verified is when the series was last restored and found right; zero for never.
	Verified time.Time
	// Problem is why something could not be written, PruneProblem why old files stay, and VerifyProblem why the last
	// test has failed.
	Problem, PruneProblem, VerifyProblem string
}

// Runner makes the backups while its member leads. All methods are safe for concurrent use.
type Runner struct {
	Options

	// Open opens the place. It is called again after errors, so that the user can repair a key or a setting.
	Open func() (Place, error)
	// Leads reports whether this member is the leader.
	Leads func() bool
	// Hurry has the log sent at once, because a member will soon lack it. It may be nil.
	Hurry <-chan struct{}
	// CheckMemory is for archive.Replay.
	CheckMemory func(more int64) error
	// Seed is for state.New.
	Seed uint64

	mu       sync.Mutex
	status   Status
	begun    time.Time // when this member began to make the backups
	problems [2]error  // of the log, and of the snapshots
}

// Status returns how the backups are.
func (r *Runner) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.status
	if !s.Active {
		return Status{Complete: s.Complete}
	}
	s.Lag = min(r.Clock.Now().Sub(r.begun), r.Clock.Now().Sub(s.Complete))
	for _, err := range r.problems {
		if err != nil {
			s.Problem = err.Error()
		}
	}
	return s
}

// Run makes backups until ctx ends. Then it sends the rest of the log, if this member leads. It returns after stopTime
// even if a call hangs, as those to a folder on NFS can.
func (r *Runner) Run(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for wait.SleepOn(ctx, r.Clock, leaderPoll) {
			if r.Leads() {
				r.runAsLeader(ctx)
			}
		}
	}()
	<-ctx.Done()
	limit := r.Clock.NewTimer(stopTime)
	defer limit.Stop()
	select {
	case <-ended:
	case <-limit.C():
	}
}

// runAsLeader makes backups until this member does not lead any more, or stop ends.
func (r *Runner) runAsLeader(stop context.Context) {
	ctx, cancel := context.WithCancelCause(stop)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel(nil)
	all.Go(func() {
		for r.Leads() && wait.SleepOn(ctx, r.Clock, leaderPoll) {
		}
		cancel(nil)
	})
	r.change(func() {
		r.status, r.begun, r.problems = Status{Active: true, Complete: r.status.Complete}, r.Clock.Now(), [2]error{}
	})
	defer r.change(func() { r.status.Active = false })
	w := r.connect(ctx)
	if w == nil {
		return
	}
	all.Go(func() {
		r.runSnapshots(ctx, w)
		cancel(errChooseSeries) // or ctx has ended already
	})
	for next := time.Duration(0); wait.SleepOrWake(ctx, r.Clock, next, r.Hurry); {
		began := r.Clock.Now()
		err := w.WriteLog(ctx)
		if errors.Is(err, errMounted) {
			return
		}
		r.report(ctx, logProblem, err)
		if err == nil && w.IsRestorable() {
			r.change(func() { r.status.Complete = began })
		}
		next = logInterval - r.Clock.Now().Sub(began)
	}
	// Without a snapshot, the series may have no file yet, and the next leader would begin a second one.
	if !errors.Is(context.Cause(ctx), errChooseSeries) && (stop.Err() != nil || w.hasSnapshot.Load()) {
		r.change(func() { r.status.Active = false })
		r.finish(stop, w, &all)
	}
}

// errChooseSeries ends a writer whose series has to be chosen again.
var errChooseSeries = errors.New("the series has to be chosen again")

// finish lets the series end at the present state, because the next leader may lack older entries. If it fails, that
// leader sends what it has. others are the goroutines that use w.
func (r *Runner) finish(ctx context.Context, w *Writer, others *sync.WaitGroup) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	err := w.WriteLog(ctx)
	others.Wait()
	if w.hasSnapshot.Load() && !w.IsRestorable() {
		_, failed := r.snapshotIfDue(ctx, w)
		err = errors.Join(err, failed)
	}
	if err != nil {
		r.Logger.Warn("the last changes are not backed up: the next leader sends them", "error", err)
	}
}

// connect tries to make a Writer until it succeeds. It returns nil if ctx ends first. Before it leaves a gap, it
// gives the last leader the time to finish.
func (r *Runner) connect(ctx context.Context) *Writer {
	o := r.Options
	for next, waited := time.Duration(0), time.Duration(0); wait.SleepOn(ctx, r.Clock, next); waited += next {
		next, o.mayWait = logInterval, waited < leaderPoll+stopTime
		place, err := r.Open()
		place.checkMemory, o.mayBeUnmounted = r.CheckMemory, !bucket.IsS3(place.Location)
		var w *Writer
		if err == nil {
			w, err = NewWriter(ctx, place, o)
		}
		if errors.Is(err, errUnfinished) {
			next = leaderPoll
			continue
		}
		if r.report(ctx, logProblem, err); err == nil {
			r.Logger.Info("this member makes the backups", "series", w.Series.String(), "encrypted", place.Keys != nil)
			r.change(func() { r.status.Series = w.Series.String() })
			return w
		}
	}
	return nil
}

// runSnapshots sends snapshots, removes old files and tests the series, until ctx ends. That is apart from the log,
// because each of these may take long. It also returns if the series has to be chosen again.
func (r *Runner) runSnapshots(ctx context.Context, w *Writer) {
	var checkAt, verifyAt time.Time
	retry, prunes := time.Duration(0), false // retry is 0 after a round without an error
	for next := time.Duration(0); wait.SleepOn(ctx, r.Clock, next); next = logInterval {
		if r.Clock.Now().Before(checkAt) && (retry > 0 || w.IsRestorable()) {
			continue
		}
		due, err := r.snapshotIfDue(ctx, w)
		if errors.Is(err, errOtherHistory) || errors.Is(err, errMounted) {
			r.isForked = errors.Is(err, errOtherHistory)
			return
		}
		r.isForked = r.isForked && !w.IsRestorable()
		if err == nil && !r.Clock.Now().Before(verifyAt) {
			if verifyAt, err = r.verifyIfDue(ctx, w); errors.Is(err, errMounted) {
				return
			}
		}
		if prunes = prunes || due; prunes { // also after an error: if Keep was lowered, it makes room in a full bucket
			prunes = !r.prune(ctx, w)
		}
		r.report(ctx, snapshotProblem, err)
		if err == nil {
			retry, checkAt = 0, r.Clock.Now().Add(min(r.Every/2, checkInterval))
			continue
		}
		retry = min(max(2*retry, logInterval), checkInterval) // Each try may write a snapshot.
		checkAt = r.Clock.Now().Add(retry)
	}
}

// prune removes old files. A failure is no problem of the backups: the bucket may lock its objects.
func (r *Runner) prune(ctx context.Context, w *Writer) (isDone bool) {
	problem := ""
	if err := w.Prune(ctx); err != nil && ctx.Err() == nil {
		problem = err.Error()
	}
	if problem != "" && r.Status().PruneProblem == "" {
		r.Logger.Warn("old backups cannot be removed: check the permissions, unless the bucket locks its objects; okapi tries again", "error", problem)
	}
	r.change(func() { r.status.PruneProblem = problem })
	return problem == ""
}

// snapshotIfDue sends a snapshot if one is due.
func (r *Runner) snapshotIfDue(ctx context.Context, w *Writer) (due bool, err error) {
	if due, err = w.IsSnapshotDue(ctx); !due {
		return false, err
	}
	at, err := w.WriteSnapshot(ctx)
	if err == nil {
		r.Logger.Info("snapshot backed up", "index", at.Index, "revision", at.Revision)
	}
	return true, err
}

// verifyIfDue tests the series, unless a member has done so lately. It returns when to call it again. If the test
// fails, it sends a snapshot, so that the newest moment does not depend on the files that are there.
func (r *Runner) verifyIfDue(ctx context.Context, w *Writer) (next time.Time, err error) {
	last, err := w.Series.Verified(ctx)
	if err != nil {
		return next, err
	}
	r.change(func() { r.status.Verified = last })
	if r.Clock.Now().Sub(last).Abs() < verifyInterval {
		return last.Add(verifyInterval), nil
	}
	failed := w.Verify(ctx, r.Seed)
	now := r.Clock.Now()
	switch {
	case ctx.Err() != nil:
		return next, ctx.Err()
	case failed == nil:
		r.Logger.Info("the newest backup was restored in memory, and is right", "series", w.Series.String())
		r.change(func() { r.status.Verified, r.status.VerifyProblem = now, "" })
		return now.Add(verifyInterval), nil
	case errors.Is(w.checkMount(ctx), errMounted):
		return next, errMounted
	}
	r.Logger.Error("the test of the newest backup has failed: okapi backup verify repeats it", "series", w.Series.String(), "error", failed)
	r.change(func() { r.status.VerifyProblem = failed.Error() })
	if !errors.Is(failed, archive.ErrNoMemory) {
		if _, err = w.WriteSnapshot(ctx); err != nil {
			err = fmt.Errorf("replace a backup that has failed its test: %w", err)
		}
	}
	return now.Add(verifyRetry), err
}

// The places in Runner.problems.
const (
	logProblem = iota
	snapshotProblem
)

// report notes how a step has ended. It logs when a problem begins and when it ends.
func (r *Runner) report(ctx context.Context, which int, err error) {
	if ctx.Err() != nil {
		return
	}
	var was error
	r.change(func() { was, r.problems[which] = r.problems[which], err })
	what := [...]string{logProblem: "log", snapshotProblem: "snapshots"}[which]
	switch {
	case was == nil && err != nil:
		r.Logger.Error("the backups fail: check --backup-to; okapi serves, and tries again", "what", what, "error", err)
	case was != nil && err == nil:
		r.Logger.Info("the backups work again", "what", what)
	}
}

// change calls fn with the lock.
func (r *Runner) change(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
}
