package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The leader checks only the addresses in its own flag. Those of another member may lead to a clone of the etcd, which
// has the same cluster id. So a Forwarder compares the last change there with the copy. A fresh clone passes that, so
// it compares again before it acknowledges the first write.

// cloneKeys is how many keys a Forwarder compares. Clients wait for each round trip.
const cloneKeys = 1

// connectFollowed connects as the flag of this member says. If another etcd is there, it uses the leader's addresses.
func (f *Forwarder) connectFollowed(ctx context.Context) (*etcdSource, error) {
	now := f.o.followed()
	servers := f.o.servers(now)
	servers.User = f.user()
	named, revision, err := connectEtcd(ctx, &servers)
	if err != nil {
		return nil, err
	}
	doubt := f.compare(ctx, named, revision, now)
	if doubt == nil {
		return named, nil
	}
	if !slices.Equal(servers.URLs, now.Servers) {
		if servers.URLs = now.Servers; errors.Is(doubt, errOtherEtcd) && !f.hasWarned.Swap(true) {
			f.o.Log.Warn("--follow-etcd may name another etcd than the cluster follows: check the flag before this member leads",
				"flag", named.servers.URLs, "followed", now.Servers)
		}
		if followed, revision, err := connectEtcd(ctx, &servers); err == nil {
			if f.compare(ctx, followed, revision, now) == nil {
				named.close()
				return followed, nil
			}
			followed.close()
		}
	}
	if errors.Is(doubt, errEtcdCompacted) { // The copy stands still. Leases must not expire for that.
		return named, nil
	}
	named.close()
	return nil, doubt
}

// compare returns an error unless a new connection, which has found this revision, seems to be to the followed etcd.
func (f *Forwarder) compare(ctx context.Context, source *etcdSource, revision int64, now *state.FollowedEtcd) error {
	switch {
	case source.cluster != now.Cluster || revision < now.Revision:
		return errOtherEtcd
	case slices.Contains(now.Servers, source.server):
		return nil
	}
	source.unconfirmedAt.Store(revision)
	return source.compareLast(ctx, f.o.Member, now.Revision, cloneKeys)
}

// confirmWrite returns when the copy has what the etcd has written at a revision.
func (f *Forwarder) confirmWrite(ctx context.Context, source *etcdSource, revision int64) error {
	if err := f.waitFor(ctx, revision); err != nil {
		return err
	}
	if at := source.unconfirmedAt.Load(); at == 0 || revision <= at {
		return nil
	}
	err := source.compareLast(ctx, f.o.Member, revision, cloneKeys)
	if errors.Is(err, errOtherEtcd) {
		f.failed(ctx, source)
	}
	if err != nil {
		return fmt.Errorf("%w: compare %s with the copy: %w", command.Unknown, source.server, err)
	}
	source.unconfirmedAt.Store(0)
	return nil
}
