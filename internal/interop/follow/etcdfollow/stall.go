package etcdfollow

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// obstacle returns why the cluster would refuse the changes of the etcd, or nil.
func (f *Follower) obstacle() error {
	if f.limit != nil && time.Since(f.limitedAt) < follow.HopelessInterval {
		return f.limit
	}
	return f.o.Free.Require(0)
}

// standStill replaces the watch while there is an obstacle: the etcd would send all that the copy lacks, in vain. It
// still follows the users, because they decide who may read the copy. It does so once for each connection: without a
// watch, only checkPast notices a restore.
func (f *Follower) standStill(ctx context.Context, source *etcdSource, why error) error {
	f.report(why)
	if f.o.followed().IsCopy() {
		if err := f.checkUsers(ctx, source); err != nil {
			return err
		}
	}
	wait.Sleep(ctx, checksInterval)
	return nil
}
