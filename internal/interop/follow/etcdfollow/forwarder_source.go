package etcdfollow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The leader checks only the addresses in its own flag. Those of another member may lead to a clone of the etcd, which
// has the same cluster id. So a Forwarder compares the last change there with the copy. A fresh clone passes that, so
// it also looks for each write in the copy before it acknowledges that.

// cloneKeys is how many keys a Forwarder compares. Clients wait for each round trip.
const cloneKeys = 1

var errNotCopied = errors.New("okapi has not copied the etcd yet: see okapi follow status")

// connectFollowed connects as the flag of this member says. If another etcd is there, it uses the leader's addresses.
func (f *Forwarder) connectFollowed(ctx context.Context) (*etcdSource, error) {
	now := f.o.followed()
	if !now.IsCopy() && now.Cluster == 0 {
		return nil, errNotCopied
	}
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
		if servers.URLs = now.Servers; errors.Is(doubt, errOtherEtcd) && f.wrongFlag.Happened(time.Now()) > 0 {
			f.o.Log.Warn("--follow-etcd may name another etcd than the cluster follows: check the flag before this member leads",
				"flag", named.servers.URLs, "followed", now.Servers)
		}
		if followed, _, err := connectCopied(ctx, &servers, now); err == nil {
			named.close()
			return followed, nil
		}
	}
	if errors.Is(doubt, errEtcdCompacted) { // The copy stands still. Leases must not expire for that.
		return named, nil
	}
	named.close()
	return nil, doubt
}

// runProbes tries to connect until that has succeeded, and again after each failure. So the status shows a wrong flag
// before the first client comes, and the end of an outage after the last one has left. The pause grows while the etcd
// refuses, because each login costs it a password hash.
func (f *Forwarder) runProbes(ctx context.Context) {
	for pause := checksInterval; wait.Sleep(ctx, pause); {
		if f.Status.HasConnected() || !f.mayProbe() {
			pause = checksInterval
			continue
		}
		source, err := f.connectFollowed(ctx)
		if err == nil {
			source.close()
		} else if strings.Contains(err.Error(), "etcdserver: ") {
			pause = min(2*pause, follow.HopelessInterval)
		}
		if ctx.Err() == nil && !f.Status.HasConnected() { // A client may have been faster.
			f.Status.Note(f.o.Log, err)
		}
	}
}

// mayProbe reports whether a client's request would be forwarded now.
func (f *Forwarder) mayProbe() bool {
	r := f.o.Records.Load()
	return f.o.followed().Phase == command.Following && r.Rejected == "" && !r.Restored && !r.UsersDiffer
}

// compare returns an error unless a new connection, which has found this revision, seems to be to the followed etcd.
func (f *Forwarder) compare(ctx context.Context, source *etcdSource, revision int64, now *state.FollowedEtcd) error {
	switch {
	case !source.mayContinue(now, revision):
		return errOtherEtcd
	case slices.Contains(now.Servers, source.server):
		return nil
	}
	source.mayBeClone = true
	return source.compareLast(ctx, f.o.Member, now.Revision, cloneKeys)
}

// confirmWrite returns when the copy shows the result of a request.
func (f *Forwarder) confirmWrite(ctx context.Context, source *etcdSource, c command.Command, r *state.Result) error {
	if err := f.waitFor(ctx, r.Revision); err != nil || !source.mayBeClone {
		return err
	}
	writes := writesOf(c, r.Body)
	isCopied := len(writes) == 0
	f.o.Member.Read(func(v state.View) {
		if log := v.Log(false); !isCopied && r.Revision >= log.Floor() {
			log.Each(r.Revision, func(first *state.Change) bool {
				isCopied = first.Revision == r.Revision && slices.ContainsFunc(writes, func(w command.Command) bool { return makes(w, first) })
				return false
			})
		}
	})
	if isCopied {
		return nil
	}
	f.failed(ctx, source)
	return fmt.Errorf("%w: the copy lacks what %s has written", command.Unknown, source.server)
}

// writesOf returns the operations of a request that have changed a key. body is its result.
func writesOf(c command.Command, body any) (writes []command.Command) {
	switch c := c.(type) {
	case *command.Put:
		return []command.Command{c}
	case *command.DeleteRange:
		if r, _ := body.(*state.DeleteRangeResult); r != nil && r.Deleted > 0 {
			return []command.Command{c}
		}
	case *command.Txn:
		r, _ := body.(*state.TxnResult)
		if r == nil {
			return nil
		}
		ops := c.Failure
		if r.Succeeded {
			ops = c.Success
		}
		for i := range min(len(ops), len(r.Responses)) {
			writes = append(writes, writesOf(ops[i], r.Responses[i])...)
		}
	}
	return writes
}

// makes reports whether a change can be that of a put or a deletion.
func makes(write command.Command, c *state.Change) bool {
	switch w := write.(type) {
	case *command.Put:
		return !c.Deleted && c.Key == w.Key && (w.IgnoreValue || bytes.Equal(c.KeyValue().Value, w.Value))
	case *command.DeleteRange:
		return c.Deleted && watch.Span{Key: w.Key, End: w.End}.Contains(c.Key)
	}
	return false
}
