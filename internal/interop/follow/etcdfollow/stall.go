package etcdfollow

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// lastingFailures are the errors of a copy that a quick retry would only repeat.
var lastingFailures = []error{errQuota, command.TooMany, follow.ErrKeysInTree, follow.ErrOwnRevisions}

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
		wait.Sleep(ctx, checksInterval)
	}
}
