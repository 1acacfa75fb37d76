package conformance

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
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

// The network between okapi and the ZooKeeper falls silent. A holder at okapi is disconnected before its lock is free.
func TestFollowCutOffHolderIsToldFirst(t *testing.T) {
	server, link := startEnsemble(t, 1).Members[0], cable{}
	o := startTrial(t, 1, "--follow-zookeeper", link.to(t, server.Peer))
	var holds atomic.Bool
	told := make(chan struct{})
	holder, _, err := zk.Connect([]string{o.Members[0].ZooKeeper}, 12*time.Second, zk.WithLogger(quiet{}), zk.WithEventCallback(func(e zk.Event) {
		if e.State == zk.StateDisconnected && holds.Swap(false) {
			close(told)
		}
	}))
	succeed(t, err)
	defer holder.Close()
	succeed(t, errorOf(holder.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	holds.Store(true)
	rival := connectZK(t, server.ZooKeeper)
	_, _, released, err := rival.GetW("/lock")
	succeed(t, err)
	defer link.cut()()
	select {
	case <-told:
	case e := <-released:
		t.Fatalf("the holder is still connected at %v", e)
	}
	waittest.Eventually(t, "the rival takes the lock", func() string { return message(errorOf(createAt(rival, "/lock"))) })
	if holder.State() == zk.StateHasSession {
		t.Error("the holder has its session again, beside the new one")
	}
}

// After an election, a client of okapi goes on about as soon as one of the ZooKeeper. Short sessions depend on that.
func TestFollowServesClientsAfterElection(t *testing.T) {
	ensemble := startEnsemble(t, 3)
	leader := ensemble.Leader()
	others := ensemble.Others(leader)
	o := startTrial(t, 1, "--follow-zookeeper", strings.Join([]string{leader.Peer, others[0].Peer, others[1].Peer}, ","))
	here, there := connectSteered(t, o.Members[0].ZooKeeper, "/here", time.Minute), connectSteered(t, others[0].ZooKeeper, "/a", time.Minute)
	session := here.SessionID()
	dials := here.dials.Load()
	others[1].Signal(syscall.SIGSTOP) // The election lasts until okapi has looked for a leader in vain.
	leader.Kill()
	waittest.Until(t, "okapi has turned the client away", func() bool { return here.dials.Load() > dials+1 })
	others[1].Signal(syscall.SIGCONT)
	there.write(t)
	elected := time.Now()
	here.write(t)
	effort.AtMost(t, "the return of okapi's client", time.Since(elected), 2*time.Second)
	if _, stat, err := there.Get("/here"); err != nil || stat.EphemeralOwner != session || here.SessionID() != session {
		t.Errorf("the session %#x is %#x now, and its znode is %+v, %v", session, here.SessionID(), stat, err)
	}
}
