package conformance

import (
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A replaced etcd is used again. okapi does not keep the locks of its dead clients alive.
func TestFollowEtcdUsedAgain(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, etcd, "alarm disarm")
	client := etcdClient(t, etcd)
	lease, err := client.Grant(t.Context(), 6)
	succeed(t, err)
	succeed(t, errorOf(client.Put(t.Context(), "lock", "", clientv3.WithLease(lease.ID))))
	awaitEtcdctl(t, etcd, "already expired", fmt.Sprintf("lease timetolive %x", lease.ID))
}
