package foreign

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// refuseZnode returns an error if a name is that of a znode.
func refuseZnode(name api.Name) error {
	if !name.Node() {
		return nil
	}
	key := "key:" + name.Path
	if name.Path == "/" {
		key = "key:"
	}
	return admin.Refuse(http.StatusNotFound, "no-node", fmt.Sprintf("an etcd has keys and no znodes: write %s", key))
}

// Item implements admin.ForeignData.
func (e *etcd) Item(ctx context.Context, name api.Name, revision int64) (state.Item, error) {
	if err := refuseZnode(name); err != nil {
		return state.Item{}, err
	}
	p := pager{etcd: e, revision: revision, limit: 1}
	r, err := p.read(ctx, name.Key, "")
	switch {
	case err != nil:
		return state.Item{}, apiError(err, name)
	case len(r.Kvs) == 0:
		return state.Item{}, admin.Unreadable(state.KeyNotFound, name)
	}
	return itemOf(r.Kvs[0]), nil
}

// Items implements admin.ForeignData.
func (e *etcd) Items(ctx context.Context, w admin.Walk, fn func(*state.Item) bool) error {
	name := api.Name{Key: w.Below}
	if w.Node {
		return refuseZnode(api.Name{Path: w.Below})
	}
	p, prefix := pager{etcd: e, revision: w.Revision, limit: pageMin, keysOnly: w.Want == admin.WantNames}, w.Below
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
		if w.Self && w.From == "" {
			r, err := p.read(ctx, w.Below, "")
			if isError(err, rpctypes.ErrGRPCPermissionDenied) {
				return p.walkPermitted(ctx, w.Scope, keyRange{prefix, etcdclient.PrefixEnd(prefix)}, fn)
			}
			if err != nil {
				return apiError(err, name)
			}
			if len(r.Kvs) > 0 {
				if it := itemOf(r.Kvs[0]); !fn(&it) {
					return nil
				}
			}
		}
	}
	keys := keyRange{max(w.From, prefix), etcdclient.PrefixEnd(prefix)}
	_, _, err := p.walk(ctx, w.Scope, keys, fn)
	if isError(err, rpctypes.ErrGRPCPermissionDenied) {
		return p.walkPermitted(ctx, w.Scope, keys, fn)
	}
	return apiError(err, name)
}

// keyRange is the keys from one to another, without the last.
type keyRange struct{ from, end string }

// The limits of a page.
const (
	pageMin, pageMax = 32, 4096 // keys
	// pageBytes is the size above which pages get smaller. pageBytesMax is the size that is refused, except for a page
	// with one key.
	pageBytes, pageBytesMax = 1 << 20, 8 << 20
)

// pager reads keys in pages, all at the same revision.
type pager struct {
	*etcd
	revision int64 // 0 for now, until the first page is read
	limit    int64 // keys in the next page
	keysOnly bool
}

// read reads a page. Without an end, it reads one key.
func (p *pager) read(ctx context.Context, from, end string) (r *pb.RangeResponse, err error) {
	for {
		// A server that has shown a revision has it. So only the first page has to ask the leader.
		request := &pb.RangeRequest{
			Key: firstKey(from), RangeEnd: []byte(end), Limit: p.limit, Revision: p.revision, KeysOnly: p.keysOnly,
			Serializable: p.revision != 0 || admin.IsStale(ctx),
		}
		most := pageBytesMax
		if p.limit == 1 || end == "" {
			most = math.MaxInt32
		}
		err = p.etcd.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) (err error) {
			r, err = pb.NewKVClient(conn).Range(ctx, request, grpc.MaxCallRecvMsgSize(most))
			p.noteCluster(r.GetHeader())
			return err
		})
		if status.Code(err) != codes.ResourceExhausted || p.limit == 1 {
			break
		}
		p.limit = max(p.limit/8, 1)
	}
	if err == nil && p.revision == 0 {
		p.revision = r.Header.Revision
	}
	return r, err
}

// firstKey returns a key for a request. An etcd takes no empty one.
func firstKey(from string) []byte {
	if from == "" {
		return []byte{0}
	}
	return []byte(from)
}

// walk calls fn for the items of a scope in a range of keys. It returns where the next items begin, and false for more
// if fn wants no others.
func (p *pager) walk(ctx context.Context, scope state.Scope, keys keyRange, fn func(*state.Item) bool) (next string, more bool, err error) {
	for {
		r, err := p.read(ctx, keys.from, keys.end)
		if err != nil {
			return "", false, err
		}
		for _, kv := range r.Kvs {
			key := string(kv.Key)
			if key < keys.from {
				continue // Its folder was reported.
			}
			it := itemOf(kv)
			keys.from = scope.NextFrom(key)
			if folder, is := strings.CutSuffix(keys.from, "0"); is { // '0' follows '/'
				it = state.Item{Name: folder + "/", Folder: true}
			}
			if !fn(&it) {
				return "", false, nil
			}
		}
		if !r.More || keys.end != etcdclient.ToLast && keys.from >= keys.end {
			return keys.from, true, nil
		}
		p.adapt(r, keys.from)
	}
}

// adapt chooses the size of the next page after a page. next is where it begins.
func (p *pager) adapt(r *pb.RangeResponse, next string) {
	last := r.Kvs[len(r.Kvs)-1]
	switch {
	case next > string(last.Key)+"\x00": // The rest of a folder is skipped, and the next one may be as large.
		p.limit = pageMin
	case proto.Size(r) > pageBytes:
		p.limit = max(p.limit/2, 1)
	default:
		p.limit = min(p.limit*2, pageMax)
	}
}

// itemOf returns the item of a key.
func itemOf(kv *mvccpb.KeyValue) state.Item {
	return state.Item{Name: string(kv.Key), Data: kv.Value, Revision: kv.ModRevision, Create: kv.CreateRevision, Version: kv.Version, Owner: kv.Lease}
}
