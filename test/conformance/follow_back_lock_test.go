package conformance

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/test/harness"
)

// An old server follows okapi's leader, which falls silent. A client there keeps its lock until it is disconnected.
func TestFollowBackWithSilentLeader(t *testing.T) {
	old := startEnsemble(t, 1)
	o := trial{Cluster: harness.NewCluster(t, tools, 3, "--follow-zookeeper", old.Members[0].Peer), t: t}
	for _, m := range o.Members {
		harness.Set(m, "--listen-zookeeper-observers", observerPorts(t))
	}
	o.Start()
	o.await("belong to this cluster now", "follow finish")
	observeOkapi(t, stopServers(t, old), serverLines(t, old), o.run("follow back").Out)
	harness.Configure(old.Members[0], "tickTime=2000", "syncLimit=8")
	old.Start()
	o.await("has everything", "follow status")

	var holds atomic.Bool
	told := make(chan struct{})
	holder, _, err := zk.Connect([]string{old.Members[0].ZooKeeper}, 8*time.Second, zk.WithLogger(quiet{}), zk.WithEventCallback(func(e zk.Event) {
		if e.State == zk.StateDisconnected && holds.Swap(false) {
			close(told)
		}
	}))
	succeed(t, err)
	defer holder.Close()
	succeed(t, errorOf(holder.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	holds.Store(true)
	leader := o.Leader()
	_, _, released, err := connectZK(t, o.Others(leader)[0].ZooKeeper).GetW("/lock")
	succeed(t, err)
	leader.Signal(syscall.SIGSTOP)
	defer leader.Signal(syscall.SIGCONT)
	select {
	case <-told:
	case e := <-released:
		t.Errorf("the holder is still connected at %v", e)
	}
}
