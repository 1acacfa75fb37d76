package conformance

import (
	"regexp"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// An old server follows okapi's leader, which falls silent. A client there keeps its lock until it is disconnected.
func TestFollowBackWithSilentLeader(t *testing.T) {
	holdLockAtOldServer(t, func(o trial, _ *cable) func() {
		leader := o.Leader()
		leader.Signal(syscall.SIGSTOP)
		return func() { leader.Signal(syscall.SIGCONT) }
	})
}

// So it does if the leader keeps its quorum, and only the old server is cut off.
func TestFollowBackWithCutServer(t *testing.T) {
	holdLockAtOldServer(t, func(_ trial, link *cable) func() { return link.cut() })
}

// So it does if the leader ends the connection, which the old server cannot notice.
func TestFollowBackWithCutServerAndNewLeader(t *testing.T) {
	holdLockAtOldServer(t, func(o trial, link *cable) func() {
		next, heal := o.Others(o.Leader())[0], link.cut()
		o.run("member move-leader " + next.Name)
		waittest.Until(t, "the leader has changed", func() bool { return o.Leader() == next })
		return heal
	})
}

func holdLockAtOldServer(t *testing.T, fault func(o trial, link *cable) (heal func())) {
	o, old := replaceWithThree(t)
	var link cable
	quorumPorts := regexp.MustCompile(`=[\d.]+:\d+`)
	lines := quorumPorts.ReplaceAllStringFunc(o.run("follow back").Out, func(port string) string { return "=" + link.to(t, port[1:]) })
	observeOkapi(t, stopServers(t, old), serverLines(t, old), lines)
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
	_, _, released, err := connectZK(t, o.Others(o.Leader())[0].ZooKeeper).GetW("/lock")
	succeed(t, err)
	defer fault(o, &link)()
	select {
	case <-told:
	case e := <-released:
		t.Errorf("the holder is still connected at %v", e)
	}
}

// replaceWithThree returns three members that can lead observers, and the one running server that they have replaced.
func replaceWithThree(t *testing.T) (trial, *harness.Cluster) {
	old := startEnsemble(t, 1)
	o := trial{Cluster: harness.NewCluster(t, tools, 3, "--follow-zookeeper", old.Members[0].Peer), t: t}
	for _, m := range o.Members {
		harness.Set(m, "--listen-zookeeper-observers", observerPorts(t))
	}
	o.Start()
	o.await("belong to this cluster now", "follow finish")
	return o, old
}
