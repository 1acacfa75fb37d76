package etcd

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// leaseServer serves etcdserverpb.Lease; lease_keepalive.go has the stream of keep-alives. For etcd clients a ZooKeeper
// session is no lease, except in LeaseTimeToLive: ephemeral znodes have it as their lease.
type leaseServer struct {
	pb.UnimplementedLeaseServer

	kv       *kvServer // grants, revokes and reads
	leases   Leases
	draining <-chan struct{}
}

// drawLeaseID returns a random id for a lease. It is positive, like etcd's own ids, and not in use.
func (k *kvServer) drawLeaseID() (int64, error) {
	for {
		var b [8]byte
		if _, err := io.ReadFull(k.random, b[:]); err != nil {
			return 0, fmt.Errorf("draw a lease id: %w", err)
		}
		id, taken := int64(binary.BigEndian.Uint64(b[:])>>1), false
		k.replica.Read(func(v state.View) { _, taken = v.Lease(id) })
		if id != 0 && !taken {
			return id, nil
		}
	}
}

// LeaseTimeToLive implements etcdserverpb.LeaseServer. It asks the leader first, because only the leader knows the time
// left. It reads the lease afterwards. So a lease that ends in between is reported as ended.
func (l *leaseServer) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	limited, cancel := context.WithTimeout(ctx, l.kv.requestTimeout)
	defer cancel()
	leftMS, known, err := l.leases.Remaining(limited, r.GetID())
	if err != nil {
		return nil, readError(ctx, err)
	}
	found, revision, err := l.readLease(ctx, r, known)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return replyNoLease(l.kv.header(revision), r.GetID()), nil
	}
	return replyTimeToLive(l.kv.header(revision), found, leftMS), nil
}

// LeaseLeases implements etcdserverpb.LeaseServer.
func (l *leaseServer) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	ids, revision, err := l.readLeases(ctx)
	if err != nil {
		return nil, err
	}
	return replyLeases(l.kv.header(revision), ids), nil
}

// leaseRead is a lease as it was read from the store.
type leaseRead struct {
	state.Lease
	keys []string // in byte order; only if requested
}

// readLease reads a lease, or a session as a lease, and the revision of the store; nil if there is none. If the leader
// knows the lease, the read is linearizable, because this member may not have it yet.
func (l *leaseServer) readLease(ctx context.Context, r *pb.LeaseTimeToLiveRequest, known bool) (found *leaseRead, revision int64, err error) {
	err = l.kv.readAs(ctx, !known, func(v state.View, who *command.Caller) state.Code {
		revision = v.Revision()
		code := v.IsLoggedIn(who)
		if r.GetKeys() {
			code = v.MayReadLeases(who, r.GetID())
		}
		if code != state.OK {
			return code
		}
		lease, ok := v.Lease(r.GetID())
		if !ok || !known {
			return state.OK
		}
		found = &leaseRead{Lease: lease}
		if r.GetKeys() {
			found.keys = v.KeysOfLease(who, r.GetID())
		}
		return state.OK
	})
	if found != nil {
		slices.Sort(found.keys)
	}
	return found, revision, err
}

// readLeases lists the leases that this member knows, by id. In etcd the order depends on the member
// (server/lease/lessor.go, Leases and Demote), so clients cannot rely on one. Nor does etcd check that the list is
// current. A caller who may not read the keys of all leases gets none, as in etcd.
func (l *leaseServer) readLeases(ctx context.Context) (ids []int64, revision int64, err error) {
	err = l.kv.readAs(ctx, true, func(v state.View, who *command.Caller) state.Code {
		revision = v.Revision()
		ids = v.GrantedLeases()
		return v.MayReadLeases(who, ids...)
	})
	slices.Sort(ids)
	return ids, revision, err
}
