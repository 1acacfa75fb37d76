package etcdfollow

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
)

// do makes a command a request to the etcd, and its answer the result of the command.
func (s *etcdSource) do(ctx context.Context, c command.Command) (r state.Result, err error) {
	var header *pb.ResponseHeader
	err = s.Request(ctx, func(ctx context.Context) error {
		kv, leases := pb.NewKVClient(s), pb.NewLeaseClient(s)
		switch c := c.(type) {
		case *command.Put:
			a, err := kv.Put(ctx, remote.PutRequest(c))
			header, r.Body = a.GetHeader(), remote.PutResult(a)
			return err
		case *command.DeleteRange:
			a, err := kv.DeleteRange(ctx, remote.DeleteRequest(c))
			header, r.Body = a.GetHeader(), remote.DeleteResult(a)
			return err
		case *command.Txn:
			a, err := kv.Txn(ctx, remote.TxnRequest(c))
			header, r.Body = a.GetHeader(), remote.TxnResult(a)
			return err
		case *command.Compact:
			a, err := kv.Compact(ctx, &pb.CompactionRequest{Revision: c.Revision})
			header = a.GetHeader()
			return err
		case *command.LeaseGrant:
			a, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: c.ID, TTL: c.TTL})
			header, r.Body = a.GetHeader(), &state.LeaseResult{ID: a.GetID(), TTL: a.GetTTL()}
			return err
		case *command.LeaseRevoke:
			a, err := leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: c.ID})
			header = a.GetHeader()
			return err
		}
		return command.NotDone
	})
	r.Revision = header.GetRevision()
	if err != nil {
		r.Body = nil
		r.Code, err = outcomeOf(err)
	}
	return r, err
}

// keepAlive renews leases, and returns their TTLs in seconds; 0 for one that has ended.
func (s *etcdSource) keepAlive(ctx context.Context, ids []int64) (ttls []int64, err error) {
	err = s.Request(ctx, func(ctx context.Context) error {
		ttls = nil // A new login repeats the request.
		stream, err := pb.NewLeaseClient(s).LeaseKeepAlive(ctx)
		for i := 0; i < len(ids) && err == nil; i++ {
			err = stream.Send(&pb.LeaseKeepAliveRequest{ID: ids[i]})
		}
		for len(ttls) < len(ids) && err == nil {
			var a *pb.LeaseKeepAliveResponse
			a, err = stream.Recv()
			ttls = append(ttls, a.GetTTL())
		}
		return err
	})
	return ttls, err
}
