package etcd

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// keepAlivesMax limits the received keep-alives of a stream that wait for the leader. A client that does not read its
// answers fills this queue, and then the windows of its connection. So it delays nobody else.
const keepAlivesMax = 128

// LeaseKeepAlive implements etcdserverpb.LeaseServer. Requests are answered in order. Those that arrive while the
// leader is asked go into the next question together. etcd asks for one after the other.
func (l *leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	return l.serveKeepAlives(stream)
}

// serveKeepAlives answers the requests of a stream until it ends or the server drains. It starts a goroutine that ends
// with the stream, after this function has returned: nothing else ends a Recv.
func (l *leaseServer) serveKeepAlives(stream pb.Lease_LeaseKeepAliveServer) error {
	in := &keepAliveQueue{ids: make(chan int64, keepAlivesMax)}
	go in.fill(stream)
	for {
		ids, err := in.next(stream.Context(), l.draining)
		if len(ids) == 0 {
			return err
		}
		if err := l.answerKeepAlives(stream, ids); err != nil {
			return err
		}
	}
}

// keepAliveQueue has the ids of the keep-alives that a stream has sent.
type keepAliveQueue struct {
	ids chan int64
	end error // the reason why no more come; set before ids is closed
}

// fill queues the requests of a stream until there are no more.
func (q *keepAliveQueue) fill(stream pb.Lease_LeaseKeepAliveServer) {
	defer close(q.ids)
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			q.end = err
			return
		}
		select {
		case q.ids <- r.GetID():
		case <-stream.Context().Done():
			return
		}
	}
}

// next waits for requests, and returns all that have arrived. If there are none, the error is the status of the stream.
func (q *keepAliveQueue) next(ctx context.Context, draining <-chan struct{}) ([]int64, error) {
	var ids []int64
	select {
	case id, ok := <-q.ids:
		if !ok {
			return nil, q.end
		}
		ids = append(ids, id)
	case <-draining:
		return nil, rpctypes.ErrGRPCStopped
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	for len(ids) < keepAlivesMax {
		select {
		case id, ok := <-q.ids:
			if !ok {
				return ids, nil
			}
			ids = append(ids, id)
		default:
			return ids, nil
		}
	}
	return ids, nil
}

// answerKeepAlives renews leases and answers their requests. The header is from before the renewal, as in etcd: a
// client must not learn that a lease was alive at a revision at which it was revoked
// (server/etcdserver/api/v3rpc/lease.go). A lease that the client may not renew ends the stream, after those before it
// were answered.
func (l *leaseServer) answerKeepAlives(stream pb.Lease_LeaseKeepAliveServer, ids []int64) error {
	header, ids, ask, refused := l.beforeKeepAlive(stream.Context(), ids)
	if len(ids) == 0 {
		return refused
	}
	ttls, err := l.keepAlive(stream.Context(), ask)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := stream.Send(replyKeepAlive(header, id, ttls[id])); err != nil {
			return err
		}
	}
	return refused
}

// beforeKeepAlive returns the header for the answers. It also returns the ids before the first lease that the client
// may not renew, and the error for that lease. ask has those ids that the leader must be asked about: not sessions,
// because an etcd client must not keep them alive.
func (l *leaseServer) beforeKeepAlive(ctx context.Context, ids []int64) (header *pb.ResponseHeader, may, ask []int64, refused error) {
	var revision int64
	refused = l.kv.readAs(ctx, true, func(v state.View, who *command.Caller) (code state.Code) {
		revision = v.Revision()
		may, code = mayKeep(v, who, ids)
		ask = make([]int64, 0, len(may))
		for _, id := range may {
			if lease, ok := v.Lease(id); !ok || !lease.Session {
				ask = append(ask, id)
			}
		}
		return code
	})
	return l.kv.header(revision), may, ask, refused
}

// mayKeep returns the ids before the first lease that has a key which the caller may not write, and the code for that
// lease.
func mayKeep(v state.View, who *command.Caller, ids []int64) ([]int64, state.Code) {
	if v.MayRenewLeases(who, ids...) == state.OK {
		return ids, state.OK
	}
	for i, id := range ids {
		if code := v.MayRenewLeases(who, id); code != state.OK {
			return ids[:i], code
		}
	}
	return ids, state.OK
}

// keepAlive renews leases, and returns the TTLs of those that exist, in seconds.
func (l *leaseServer) keepAlive(ctx context.Context, ids []int64) (ttls map[int64]int64, err error) {
	limited, cancel := context.WithTimeout(ctx, l.kv.requestTimeout)
	defer cancel()
	who, err := identify(ctx, l.kv.authn)
	if err != nil {
		return nil, err
	}
	kept, err := l.leases.KeepAlive(limited, who, ids)
	if err != nil {
		return nil, readError(ctx, err)
	}
	var alive []int64
	for i, id := range ids {
		if kept[i] {
			alive = append(alive, id)
		}
	}
	l.kv.metrics.LeasesRenewed.Add(float64(len(alive)))
	ttls, missing := l.readTTLs(alive)
	if !missing {
		return ttls, nil
	}
	// The leader knows leases that this member does not have yet, or not any more.
	if err := l.kv.readIndex(ctx, l.kv.replica.ReadIndex); err != nil {
		return nil, err
	}
	ttls, _ = l.readTTLs(alive)
	return ttls, nil
}

// readTTLs returns the TTLs of those ids that are leases here, in seconds, and whether some ids are not known here.
func (l *leaseServer) readTTLs(ids []int64) (ttls map[int64]int64, missing bool) {
	ttls = make(map[int64]int64, len(ids))
	l.kv.replica.Read(func(v state.View) {
		for _, id := range ids {
			lease, ok := v.Lease(id)
			missing = missing || !ok
			if ok && !lease.Session {
				ttls[id] = lease.TTL
			}
		}
	})
	return ttls, missing
}
