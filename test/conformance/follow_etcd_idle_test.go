package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Beside an etcd that gets no writes, old versions of znodes leave the quota. The history on disk still has them.
func TestFollowIdleEtcdFreesZnodeHistory(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client, "--tree-quota-bytes", "4MiB")
	m := o.Members[0]
	znodes := connectZK(t, m.ZooKeeper)
	succeed(t, errorOf(znodes.Create("/state", []byte("first"), 0, zk.WorldACL(zk.PermAll))))
	first := isolatedSecond(t)
	for i := range 100 {
		succeed(t, errorOf(znodes.Set("/state", fmt.Appendf(nil, "%03d%s", i, strings.Repeat("x", 100_000)), -1)))
	}
	succeed(t, errorOf(znodes.Set("/state", []byte("last"), -1)))
	o.want("first", "get /state --at "+first)
	o.Terminate()
	o.Start()
	o.await("equal at revision 2,", "follow status")
	o.want("first", "get /state --at "+first)
	o.want("belong to this cluster now, at revision 2.", "follow finish etcd --yes")

	keys := etcdAt(t, m.Client)
	if got := <-keys.Watch(t.Context(), "/zk/state", clientv3.WithRev(2)); got.CompactRevision != 3 {
		t.Errorf("a watch of a revision that is partly forgotten got %d events, compacted at %d", len(got.Events), got.CompactRevision)
	}
	succeed(t, errorOf(keys.Put(t.Context(), "/zk/state", "next")))
	got := <-keys.Watch(t.Context(), "/zk/state", clientv3.WithRev(3), clientv3.WithPrevKV())
	if len(got.Events) != 1 || string(got.Events[0].PrevKv.GetValue()) != "last" {
		t.Errorf("a watch of the next revision got %v, %v", got.Events, got.Err())
	}
}
