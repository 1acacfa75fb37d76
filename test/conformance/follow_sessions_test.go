package conformance

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// The silent members could make a cutover, and end the session.
func TestFollowCutOffMemberConfirmsNoSession(t *testing.T) {
	o := startTrial(t, 3, "--follow-zookeeper", startEnsemble(t, 1).Members[0].Peer)
	client := newMovedClient(t, 1, o.Members[0].ZooKeeper)
	for _, m := range o.Members[1:] {
		m.Signal(syscall.SIGSTOP)
		t.Cleanup(func() { m.Signal(syscall.SIGCONT) })
	}
	waittest.Eventually(t, "a disconnect", func() string {
		if client.conn.State() == zk.StateHasSession {
			return "the session is still confirmed"
		}
		return ""
	})
}

func TestFollowWaitsForSessionThatHasLeft(t *testing.T) {
	server := startEnsemble(t, 1).Members[0]
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	first, err := new(net.Dialer).DialContext(t.Context(), "tcp", o.Members[0].ZooKeeper)
	succeed(t, err)
	dials := 0
	conn, _, err := zk.Connect([]string{o.Members[0].ZooKeeper}, time.Minute, zk.WithLogger(quiet{}), zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) {
		if dials++; dials > 1 {
			return nil, net.ErrClosed
		}
		return first, nil
	}))
	succeed(t, err)
	t.Cleanup(conn.Close)
	succeed(t, errorOf(createAt(conn, "/a")), first.Close())
	o.want("not at this cluster: 1", "follow finish")
}

// The session of a command has no connection, and still belongs to okapi.
func TestFollowNamesSessionsOfCommands(t *testing.T) {
	o := startTrial(t, 1, "--follow-zookeeper", startEnsemble(t, 1).Members[0].Peer)
	defer inLoops(8, func(i int) { o.run(fmt.Sprintf("put /k%d v", i)) })()
	o.await("k7", "ls /")
	o.want("belong to this cluster now", "follow finish")
}

// inLoops calls fn again and again in n goroutines.
func inLoops(n int, fn func(i int)) (stop func()) {
	var loops sync.WaitGroup
	var isDone atomic.Bool
	for i := range n {
		loops.Go(func() {
			for !isDone.Load() {
				fn(i)
			}
		})
	}
	return func() { isDone.Store(true); loops.Wait() }
}
