package etcdfollow

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// lastingFailures are the errors of a copy that a quick retry would only repeat.
var lastingFailures = []error{errQuota, errLargeRevision, command.TooMany, follow.ErrKeysInTree, follow.ErrOwnRevisions, follow.ErrSpoolFull}

// noteFailure begins a standstill after a lasting failure, or a lost snapshot.
func (f *Follower) noteFailure(err error) {
	pause := f.snapshots.Left()
	if slices.ContainsFunc(lastingFailures, func(one error) bool { return errors.Is(err, one) }) {
		pause = max(pause, follow.HopelessInterval)
	}
	if time.Now().After(f.retryAt) {
		f.failure, f.retryAt = err, time.Now().Add(pause)
	}
}

// obstacle returns why the copy cannot go on now, or nil.
func (f *Follower) obstacle() error {
	if time.Now().Before(f.retryAt) {
		return f.failure
	}
	return f.o.Free.Require(0)
}

// standStill replaces the watch while the copy cannot go on: the etcd would send all that it lacks, in vain. The next
// look at the users needs a new connection: without a watch, only checkPast notices a restore.
func (f *Follower) standStill(ctx context.Context, why error) {
	if ctx.Err() == nil {
		f.report(why)
		f.noteStall(ctx)
		wait.Sleep(ctx, checksInterval)
	}
}

// stalledAfter outlasts an election at the etcd, a change to another server, and a quick restart.
const stalledAfter = 15 * time.Second

// noteStall is called after each failure. If they go on for stalledAfter, it tells all members.
func (f *Follower) noteStall(ctx context.Context) {
	if f.failingSince.IsZero() {
		f.failingSince = time.Now()
	}
	if time.Since(f.failingSince) < stalledAfter || !f.o.Member.Leads() {
		return
	}
	_ = f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error { // The next failure tries again.
		r.StalledIn = follow.TermOf(v)
		return nil
	})
}

// endStall is called whenever the etcd has answered a poll.
func (f *Follower) endStall(ctx context.Context) {
	f.failingSince = time.Time{}
	if f.o.Records.Load().StalledIn != 0 {
		_ = f.o.Records.Set(ctx, func(r *follow.Record) { r.StalledIn = 0 }) // The next poll tries again.
	}
}

// IsStalled reports whether watches here miss the changes of the followed etcd. Each member can tell.
func (f *Follower) IsStalled() (is bool) {
	f.o.Member.Read(func(v state.View) {
		r, _ := f.o.Records.In(v)
		is = v.FollowedEtcd().Phase == command.Following && (r.StalledIn == follow.TermOf(v) || r.ReplacedByOther)
	})
	return is
}
