package foreign

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// leasesMax is how many leases are asked for, one after the other.
const leasesMax = 10_000

// eachLease calls fn for the leases of which the user may read all keys. id is 0 for all leases.
func (e *etcd) eachLease(ctx context.Context, id int64, fn func(*pb.LeaseTimeToLiveResponse)) error {
	ids := []int64{id}
	if id == 0 {
		var list *pb.LeaseLeasesResponse
		err := e.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) (err error) {
			list, err = pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
			return err
		})
		if err != nil {
			return apiError(err, api.Name{})
		}
		if ids = ids[:0]; len(list.Leases) > leasesMax {
			return admin.Refuse(http.StatusConflict, "too-many",
				fmt.Sprintf("this etcd has %d leases, and each needs a request: name one lease, or the keys that you mean", len(list.Leases)))
		}
		for _, one := range list.Leases {
			ids = append(ids, one.ID)
		}
	}
	for _, id := range ids {
		var r *pb.LeaseTimeToLiveResponse
		err := e.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) (err error) {
			r, err = pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
			return err
		})
		switch {
		case isError(err, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCLeaseNotFound):
		case err != nil:
			return apiError(err, api.Name{})
		case r.TTL >= 0: // Otherwise it has ended.
			fn(r)
		}
	}
	return nil
}

// Leases implements admin.ForeignServers.
func (e *etcd) Leases(ctx context.Context, id int64) (all []api.Lease, err error) {
	err = e.eachLease(ctx, id, func(r *pb.LeaseTimeToLiveResponse) {
		left := r.TTL * 1000
		one := api.Lease{ID: strconv.FormatUint(uint64(r.ID), 16), TTLMS: r.GrantedTTL * 1000, LeftMS: &left, Keys: len(r.Keys)}
		for _, key := range r.Keys {
			one.Names = append(one.Names, api.Name{Key: string(key)})
		}
		all = append(all, one)
	})
	return all, err
}

// Owned implements admin.ForeignData. It reads all keys below a name, or else the keys of all leases. An etcd 3.7 says
// which lease a key has only together with the value.
func (e *etcd) Owned(ctx context.Context, within *api.Name) (all []state.Item, err error) {
	if within == nil {
		err = e.eachLease(ctx, 0, func(r *pb.LeaseTimeToLiveResponse) {
			for _, key := range r.Keys {
				all = append(all, state.Item{Name: string(key), Owner: r.ID})
			}
		})
		return all, err
	}
	scope := state.Scope{Node: within.Node(), Below: within.Path + within.Key, Self: true}
	err = e.Items(ctx, admin.Walk{Scope: scope, Want: admin.WantStats}, func(it *state.Item) bool {
		if it.Owner != 0 {
			all = append(all, state.Item{Name: it.Name, Owner: it.Owner})
		}
		return true
	})
	return all, err
}

// Sessions implements admin.ForeignServers. Only a ZooKeeper has sessions.
func (e *etcd) Sessions(context.Context, string) ([]api.Session, error) {
	return nil, admin.Refuse(http.StatusNotFound, "no-sessions", "an etcd has leases and no sessions: see okapi leases")
}
