package etcdfollow

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// endedHereTTL is the TTL in seconds of a lease that a key had, and that has ended here since then.
const endedHereTTL = 600

// sendLease lets the etcd have a lease. A client may have granted its id again here, with a longer TTL. The etcd gets
// that as soon as the earlier lease has no keys there.
func (u *etcdUndo) sendLease(ctx context.Context, id int64) error {
	there, known := u.leases[id]
	ttl := cmp.Or(there, endedHereTTL)
	u.f.o.Member.Read(func(v state.View) {
		if l, is := v.Lease(id); is {
			ttl = l.TTLMS / 1000
		}
	})
	if known && there < ttl {
		if err := u.revokeUnused(ctx, id); err != nil {
			return err
		}
	}
	if _, known = u.leases[id]; known {
		return nil
	}
	u.leases[id] = ttl
	return shorten(u.source.Request(ctx, func(ctx context.Context) error {
		_, err := pb.NewLeaseClient(u.source).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl})
		return err
	}))
}

// revokeUnused ends a lease at the etcd, unless it has keys there.
func (u *etcdUndo) revokeUnused(ctx context.Context, id int64) error {
	return shorten(u.source.Request(ctx, func(ctx context.Context) error {
		leases := pb.NewLeaseClient(u.source)
		l, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		if err != nil || len(l.Keys) > 0 {
			return err
		}
		if delete(u.leases, id); l.GrantedTTL > 0 {
			_, err = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
		}
		return err
	}))
}

// alignLeases ends the leases at the etcd that have ended here, and grants the others. Each takes a Raft entry, and
// each lock since the cutover had one. So most of this must be done while clients still write.
func (u *etcdUndo) alignLeases(ctx context.Context) error {
	here := leaseTTLs(u.f.o.Member)
	for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(u.leases)), maps.Keys(here)) {
		if !u.f.o.Member.Leads() {
			return follow.ErrNotLeading
		}
		align := u.revokeUnused
		if _, is := here[id]; is {
			align = u.sendLease
		}
		if err := align(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// sendLeases makes the leases of the etcd those of this cluster. They get their whole time, because clients may just
// have renewed them here.
func (u *etcdUndo) sendLeases(ctx context.Context) error {
	list, err := u.source.Leases(ctx)
	if err != nil {
		return shorten(err)
	}
	known := u.leases
	u.leases = make(map[int64]int64, len(list.Leases))
	for _, l := range list.Leases {
		u.leases[l.ID] = known[l.ID]
	}
	if err := u.alignLeases(ctx); err != nil {
		return err
	}
	var kept []int64
	for id, ttl := range leaseTTLs(u.f.o.Member) { // in any order: they are a set
		if kept = append(kept, id); u.leases[id] < ttl {
			return fmt.Errorf("the lease %x has a shorter TTL at the etcd, and would end early: let its client get a new one", id)
		}
	}
	_, err = u.source.renew(ctx, kept)
	return err
}
