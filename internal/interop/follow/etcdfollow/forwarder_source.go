package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The leader checks only the addresses in its own flag. Those of another member may lead to a clone of the etcd, which
// has the same cluster id. So a Forwarder compares the last changes there with the copy. A fresh clone passes that, so
// it compares again before it acknowledges the first write.

// cloneCheck says what remains to be compared on a connection.
type cloneCheck struct {
	mu sync.Mutex
	// after is the revision of the etcd when the connection began, or 0 if it is known to be the followed one.
	after int64
}

// connectFollowed connects as the flag of this member says. If another etcd is there, it uses the leader's addresses.
func (f *Forwarder) connectFollowed(ctx context.Context) (*etcdSource, error) {
	now := f.o.followed()
	servers := f.o.servers(now)
	servers.User = f.user()
	source, err := f.connectAndCompare(ctx, &servers, now)
	if isOther := errors.Is(err, errOtherEtcd) || errors.Is(err, errEtcdCompacted); !isOther || slices.Equal(servers.URLs, now.Servers) {
		return source, err
	}
	servers.URLs = now.Servers
	if source, err = f.connectAndCompare(ctx, &servers, now); err == nil {
		f.o.Log.Warn("--follow-etcd may name another etcd than the cluster follows: check the flag before this member leads",
			"flag", f.o.Records.Own.Servers, "used", now.Servers)
	}
	return source, err
}

func (f *Forwarder) connectAndCompare(ctx context.Context, servers *Servers, now *state.FollowedEtcd) (*etcdSource, error) {
	source, revision, err := connectEtcd(ctx, servers)
	switch {
	case err != nil:
		return nil, err
	case source.cluster != now.Cluster || revision < now.Revision:
		err = errOtherEtcd
	case !slices.Contains(now.Servers, source.server):
		source.clone.after, err = revision, source.compareLast(ctx, f.o.Member, now.Revision)
	}
	if err != nil {
		source.close()
		return nil, err
	}
	return source, nil
}

// confirmWrite returns when the copy has what the etcd has written at a revision.
func (f *Forwarder) confirmWrite(ctx context.Context, source *etcdSource, revision int64) error {
	if err := f.waitFor(ctx, revision); err != nil {
		return err
	}
	source.clone.mu.Lock()
	defer source.clone.mu.Unlock()
	if source.clone.after == 0 || revision <= source.clone.after {
		return nil
	}
	if err := source.compareLast(ctx, f.o.Member, revision); err != nil {
		f.failed(ctx, source)
		return fmt.Errorf("%w: compare %s with the copy: %w", command.Unknown, source.server, err)
	}
	source.clone.after = 0
	return nil
}
