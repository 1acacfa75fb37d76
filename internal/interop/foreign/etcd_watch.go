package foreign

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// Watch implements admin.ForeignData. If the server is lost, it goes on at another one, and misses nothing.
func (e *etcd) Watch(ctx context.Context, what state.Subtree, revision int64, ready func(), fn func(*state.ItemChange) bool) error {
	if what.Node {
		return refuseZnode(api.Name{Path: what.Name})
	}
	w := etcdWatch{what: what, next: revision + 1, ready: ready, fn: fn}
	if revision == 0 {
		w.next = 0
	}
	for {
		conn, err := e.connection(ctx)
		if err != nil {
			return apiError(err, api.Name{Key: what.Name})
		}
		keys := subtreeKeys(what)
		stream, err := conn.Watch(ctx, &pb.WatchCreateRequest{Key: firstKey(keys.from), RangeEnd: []byte(keys.end), StartRevision: w.next, PrevKv: true})
		for more := true; more && err == nil; {
			var r *pb.WatchResponse
			if r, err = stream.Recv(); err == nil {
				more, err = w.take(r)
			}
			if !more {
				return nil
			}
		}
		if !e.isLost(conn, err) {
			return apiError(err, api.Name{Key: what.Name})
		}
	}
}

// subtreeKeys returns the smallest range that has a key, and those below it if wanted. It may have other keys, too.
func subtreeKeys(what state.Subtree) keyRange {
	switch {
	case !what.Deep:
		return keyRange{what.Name, ""}
	case what.Name == "" || strings.HasSuffix(what.Name, "/"):
		return keyRange{what.Name, etcdclient.PrefixEnd(what.Name)}
	}
	return keyRange{what.Name, etcdclient.PrefixEnd(what.Name + "/")}
}

// etcdWatch is one watch, which may need several connections in turn.
type etcdWatch struct {
	what  state.Subtree
	next  int64 // the revision of the next change; 0 for the first one after now
	ready func()
	fn    func(*state.ItemChange) bool
}

// take reports the changes in an answer. It returns false if no more are wanted.
func (w *etcdWatch) take(r *pb.WatchResponse) (more bool, err error) {
	switch {
	case r.CompactRevision != 0:
		return true, admin.Refuse(http.StatusGone, "compacted",
			fmt.Sprintf("the etcd has compacted its history: the oldest changes that it has are those after revision %d", r.CompactRevision))
	case r.Canceled && strings.Contains(r.CancelReason, rpctypes.ErrorDesc(rpctypes.ErrGRPCPermissionDenied)):
		return true, rpctypes.ErrGRPCPermissionDenied
	case r.Canceled:
		return true, admin.Refuse(http.StatusServiceUnavailable, api.CodeTimeout, "the etcd has ended the watch: "+r.CancelReason)
	case r.Created:
		w.next = max(w.next, r.Header.Revision+1)
		w.ready()
	}
	for _, event := range r.Events {
		if w.next = event.Kv.ModRevision + 1; !contains(w.what, string(event.Kv.Key)) {
			continue
		}
		c := changeOf(itemOf(event.Kv))
		if event.Type == mvccpb.DELETE {
			c.Kind, c.HadOwner = state.Removed, event.GetPrevKv().GetLease() != 0
		}
		if !w.fn(c) {
			return false, nil
		}
	}
	return true, nil
}

// contains reports whether a key belongs to a subtree.
func contains(what state.Subtree, key string) bool {
	return key == what.Name || what.Deep && (what.Name == "" || strings.HasPrefix(key, strings.TrimSuffix(what.Name, "/")+"/"))
}

// changeOf returns the change that has written an item. Changes have the numbers of their revisions.
func changeOf(it state.Item) *state.ItemChange {
	it.Seq = uint64(it.Revision)
	c := &state.ItemChange{Item: it, Kind: state.Written, Command: it.Seq}
	if it.Version == 1 {
		c.Kind = state.Created
	}
	return c
}
