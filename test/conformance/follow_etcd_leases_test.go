package conformance

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

func TestWayBackGivesLeasesTheirTTL(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	here, ctx := etcdClient(t, o.Members...), t.Context()
	use := func(id, ttl int64) {
		succeed(t, errorOf(pb.NewLeaseClient(here.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl})),
			errorOf(here.Put(ctx, fmt.Sprint("lock", id), "", clientv3.WithLease(clientv3.LeaseID(id)))))
	}
	use(7, 300)
	o.want("belong to this cluster now", "follow finish")
	use(8, 300)
	succeed(t, errorOf(here.Revoke(ctx, 7)), errorOf(here.Revoke(ctx, 8)))
	use(7, 900)
	o.await("The etcd has all keys", "follow undo")
	for id, want := range map[clientv3.LeaseID]int64{7: 900, 8: 0} {
		if got, err := etcdClient(t, etcd).TimeToLive(ctx, id); err != nil || got.GrantedTTL != want {
			t.Errorf("lease %d: got %v, %v; want the TTL %d", id, got, err, want)
		}
	}
}

// The lease ends before okapi asks the etcd for its leases again.
func TestFollowEtcdEndsShortLease(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	here, there := etcdClient(t, o.Members...), etcdClient(t, etcd)
	lease, err := here.Grant(t.Context(), 600)
	succeed(t, err)
	succeed(t, errorOf(there.Revoke(t.Context(), lease.ID)))
	waittest.Until(t, "okapi has no lease", func() bool {
		list, err := here.Leases(t.Context())
		return err == nil && len(list.Leases) == 0
	})
}

func TestFollowEtcdRenewsWithItsTTL(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	here, there := etcdClient(t, o.Members...), etcdClient(t, etcd)
	lease, err := here.Grant(t.Context(), 900)
	succeed(t, err)
	again := &pb.LeaseGrantRequest{ID: int64(lease.ID), TTL: 300}
	succeed(t, errorOf(there.Revoke(t.Context(), lease.ID)), errorOf(pb.NewLeaseClient(there.ActiveConnection()).LeaseGrant(t.Context(), again)))
	if got, err := here.KeepAliveOnce(t.Context(), lease.ID); err != nil || got.TTL != again.TTL {
		t.Errorf("got %v, %v; want the TTL %d", got, err, again.TTL)
	}
}

func TestWayBackNeverCallsALiveLeaseGone(t *testing.T) {
	harness.RequireEtcd(t, tools)
	_, endpoints := newEtcds(t)
	o := startTrial(t, 3, "--follow-etcd", "http://"+endpoints[0])
	here, ctx := etcdClient(t, o.Members...), t.Context()
	lease, err := here.Grant(ctx, 300)
	succeed(t, err)
	succeed(t, errorOf(here.Put(ctx, "lock", "", clientv3.WithLease(lease.ID))))
	defer inLoops(16, func(int) {
		if _, err := here.KeepAliveOnce(ctx, lease.ID); errors.Is(err, rpctypes.ErrLeaseNotFound) {
			t.Error("a renewal says that the lease has ended")
		}
		if got, err := here.TimeToLive(ctx, lease.ID); err == nil && got.TTL < 0 {
			t.Error("TimeToLive says that the lease has ended")
		}
	})()
	for range 5 {
		o.await("belong to this cluster now", "follow finish")
		o.await("The etcd has all keys", "follow undo")
	}
}

// Leases run out all the time. One that does so at the fence can be neither ended nor renewed.
func TestWayBackAfterLeasesEndedAtTheCutover(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	there := etcdClient(t, etcd)
	for range 210 {
		succeed(t, errorOf(there.Grant(t.Context(), 10)))
		time.Sleep(50 * time.Millisecond)
	}
	o.want("belong to this cluster now", "follow finish")
	o.await("The etcd has all keys", "follow undo")
}

// Other servers forward each renewal on its own, which is too slow for many leases.
func TestWayBackRenewsAtANewLeader(t *testing.T) {
	harness.RequireEtcd(t, tools)
	etcd := harness.NewCluster(t, tools, 3)
	harness.ReplaceByEtcd(etcd, tools)
	etcd.Start()
	var urls []string
	for _, m := range etcd.Members {
		urls = append(urls, "http://"+m.Client)
	}
	o := startTrial(t, 1, "--follow-etcd", strings.Join(urls, ","))
	succeed(t, errorOf(etcdClient(t, etcd.Leader()).Grant(t.Context(), 15)))
	o.want("belong to this cluster now", "follow finish")
	former := etcd.Leader()
	awaitRenewal(t, former)
	next := etcd.Others(former)[0]
	status, err := etcdClient(t, next).Status(t.Context(), next.Client)
	succeed(t, err)
	succeed(t, errorOf(etcdClient(t, former).MoveLeader(t.Context(), status.Header.MemberId)))
	awaitRenewal(t, next)
}

// awaitRenewal waits until a client renews a lease at this server of an etcd.
func awaitRenewal(t *testing.T, at *harness.Member) {
	t.Helper()
	count := func() string {
		metrics, err := harness.Metrics(at)
		succeed(t, err)
		return regexp.MustCompile(`grpc_server_msg_received_total\{grpc_method="LeaseKeepAlive".*`).FindString(metrics)
	}
	had := count()
	waittest.Eventually(t, "a renewal at "+at.Name, func() string {
		if count() == had {
			return "still " + had
		}
		return ""
	})
}

// The history of the etcd names more leases than okapi allows. Only one of them is left.
func TestFollowEtcdWithManyEndedLeases(t *testing.T) {
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	there, ctx := etcdClient(t, etcd), t.Context()
	for i := range 500 {
		lease, err := there.Grant(ctx, 600)
		succeed(t, err)
		succeed(t, errorOf(there.Put(ctx, fmt.Sprint("beat", i), "", clientv3.WithLease(lease.ID))))
		if i > 0 {
			succeed(t, errorOf(there.Revoke(ctx, lease.ID)))
		}
	}
	o := startTrial(t, 1, "--follow-etcd", "http://"+etcd.Client, "--max-leases", "300")
	here := etcdClient(t, o.Members...)
	waittest.Until(t, "okapi has one lease", func() bool {
		list, err := here.Leases(ctx)
		return err == nil && len(list.Leases) == 1
	})
	if got, err := here.Get(ctx, "beat", clientv3.WithPrefix()); err != nil || len(got.Kvs) != 1 || got.Kvs[0].Lease == 0 {
		t.Errorf("got %v, %v; want beat0 with its lease", got, err)
	}
}
