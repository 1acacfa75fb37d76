package etcdclient

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Watch begins a watch.
func (c *Conn) Watch(ctx context.Context, what *pb.WatchCreateRequest) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(c).Watch(c.Context(ctx))
	if err != nil {
		return nil, err
	}
	return stream, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: what}})
}

// WatchAll watches all keys from a revision on.
func (c *Conn) WatchAll(ctx context.Context, from int64) (pb.Watch_WatchClient, error) {
	return c.Watch(ctx, &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from})
}

// Compacted returns the revision of the last compaction if that is above since, and otherwise since.
func (c *Conn) Compacted(ctx context.Context, since int64) (revision int64, err error) {
	from := max(since, 1)
	err = c.Request(ctx, func(ctx context.Context) error {
		_, err := pb.NewKVClient(c).Range(ctx, &pb.RangeRequest{Key: []byte{0}, Revision: from, CountOnly: true, Serializable: true})
		return err
	})
	if rpctypes.ErrorDesc(err) != rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted) {
		return since, err
	}
	err = c.Request(ctx, func(ctx context.Context) error { // The etcd ends such a watch, and names the revision.
		stream, err := c.WatchAll(ctx, from)
		for err == nil && revision == 0 {
			var r *pb.WatchResponse
			r, err = stream.Recv()
			revision = r.GetCompactRevision()
		}
		return err
	})
	return revision, err
}

// Leases returns the ids of all leases, and the revision to which they belong.
func (c *Conn) Leases(ctx context.Context) (list *pb.LeaseLeasesResponse, err error) {
	err = c.Request(ctx, func(ctx context.Context) error {
		list, err = pb.NewLeaseClient(c).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		return err
	})
	return list, err
}
