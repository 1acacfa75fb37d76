package conformance

import (
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// steeredClient is a client that dials one address at a time.
type steeredClient struct {
	*zk.Conn
	target atomic.Pointer[string]
	dials  atomic.Int64
	last   atomic.Pointer[net.Conn]
}

// connectSteered returns a client with an ephemeral znode, unless the path is empty.
func connectSteered(t *testing.T, address, path string, timeout time.Duration) *steeredClient {
	c := new(steeredClient)
	c.target.Store(&address)
	conn, _, err := zk.Connect([]string{address}, timeout, zk.WithLogger(quiet{}), zk.WithDialer(c.dial))
	succeed(t, err)
	t.Cleanup(conn.Close)
	c.Conn = conn
	c.read(t)
	if path != "" {
		succeed(t, errorOf(conn.Create(path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	}
	return c
}

func (c *steeredClient) dial(network, _ string, timeout time.Duration) (net.Conn, error) {
	c.dials.Add(1)
	conn, err := net.DialTimeout(network, *c.target.Load(), timeout)
	if err != nil {
		return nil, err
	}
	c.last.Store(&conn)
	return impatient{conn}, nil
}

func (c *steeredClient) read(t *testing.T) {
	waittest.Eventually(t, "the client reads", func() string { _, _, err := c.Exists("/a"); return message(err) })
}

func (c *steeredClient) write(t *testing.T) {
	waittest.Eventually(t, "the client writes", func() string { return message(errorOf(c.Set("/a", []byte("late"), -1))) })
}

// awaitAt lets the client dial an address from now on, and waits until it has its session there. It sends no request.
func (c *steeredClient) awaitAt(t *testing.T, address string) {
	t.Helper()
	c.target.Store(&address)
	waittest.Until(t, "the client is at "+address, func() bool {
		return (*c.last.Load()).RemoteAddr().String() == address && c.State() == zk.StateHasSession
	})
}

// returnToOldServer moves a client to okapi in a cutover. Then it stops okapi, starts the old server again, and sends
// the client there.
func returnToOldServer(t *testing.T, byFiles, isIdle bool) (oneServer, *steeredClient) {
	s := followOneServer(t, byFiles)
	c := connectSteered(t, s.server.ZooKeeper, "/lock", time.Minute)
	s.await("lock", "ls /")
	s.replace()
	if c.awaitAt(t, s.Members[0].ZooKeeper); !isIdle {
		c.read(t)
	}
	s.Terminate()
	s.old.Start()
	c.target.Store(&s.server.ZooKeeper)
	return s, c
}

// One reply gives a client a zxid that the old server lacks.
func TestFollowOldServerRefusesActiveClient(t *testing.T) {
	t.Parallel()
	s, c := returnToOldServer(t, false, false)
	before := c.dials.Load()
	waittest.Until(t, "the old server has refused the client twice", func() bool { return c.dials.Load() > before+2 })
	s.Start()
	c.target.Store(&s.Members[0].ZooKeeper)
	c.write(t)
	s.want("late", "get /a")
}

// Clients take no zxid from pings, so the old server accepts an idle one. okapi closes its session there, and the
// client comes back with its lock. That does not block a rollback.
func TestFollowEvictsIdleClient(t *testing.T) {
	for name, byFiles := range map[string]bool{"ensemble": false, "standalone": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, c := returnToOldServer(t, byFiles, true)
			session := c.SessionID()
			c.awaitAt(t, s.server.ZooKeeper)
			c.target.Store(&s.Members[0].ZooKeeper)
			s.Start()
			c.awaitAt(t, s.Members[0].ZooKeeper)
			c.write(t)
			s.want("late", "get /a")
			if _, stat, err := c.Exists("/lock"); err != nil || stat.EphemeralOwner != session || c.SessionID() != session {
				t.Errorf("the session %#x is %#x now, and its lock is %+v, %v", session, c.SessionID(), stat, err)
			}
			s.stopServer()
			s.observe(serverLines(t, s.old), "")
			s.await("server.1 has everything", "follow status")
		})
	}
}

// A client is at okapi when the ZooKeeper stops. It connects again after the cutover, so okapi knows that it has moved.
func TestFollowEvictsClientThatWasConnected(t *testing.T) {
	t.Parallel()
	s := followOneServer(t, false)
	c := connectSteered(t, s.Members[0].ZooKeeper, "/lock", time.Minute)
	dials := c.dials.Load()
	s.replace()
	waittest.Until(t, "the client connects again", func() bool { return c.dials.Load() > dials && c.State() == zk.StateHasSession })
	s.Terminate()
	s.old.Start()
	c.awaitAt(t, s.server.ZooKeeper)
	c.target.Store(&s.Members[0].ZooKeeper)
	s.Start()
	c.awaitAt(t, s.Members[0].ZooKeeper)
	s.want("lock", "ls /")
}

// leaveFor ends the client's connection, and lets it dial an address.
func (c *steeredClient) leaveFor(t *testing.T, address string) {
	t.Helper()
	c.target.Store(&address)
	succeed(t, (*c.last.Load()).Close())
}

// replaceRunningServer cuts over while the old server runs. Its clients are at okapi, each with one of these ephemeral
// znodes. The first one has the shortest timeout.
func replaceRunningServer(t *testing.T, paths ...string) (s oneServer, clients []*steeredClient) {
	s = followOneServer(t, false)
	s.creator.Close()
	timeout := 16 * time.Second
	for _, path := range paths {
		clients, timeout = append(clients, connectSteered(t, s.Members[0].ZooKeeper, path, timeout)), time.Minute
	}
	s.await("belong to this cluster now", "follow finish")
	return s, clients
}

// The holder of a lock goes back to the old server, and so do its waiters. okapi evicts them before the holder's
// session expires, and no waiter sees the holder end.
func TestFollowEvictsWaitersFirst(t *testing.T) {
	t.Parallel()
	paths := []string{"/holder", "/waiter1", "/waiter2", "/waiter3", "/waiter4"}
	s, clients := replaceRunningServer(t, append(paths, "")...)
	watcher := clients[len(paths)]
	clients = clients[:len(paths)]
	watcher.leaveFor(t, s.server.ZooKeeper)
	watcher.awaitAt(t, s.server.ZooKeeper)
	_, _, seen, err := watcher.ExistsW("/waiter4")
	succeed(t, err)
	watcher.target.Store(&s.Members[0].ZooKeeper)
	ended := make(chan string, len(paths))
	observer, _, err := zk.Connect([]string{s.server.ZooKeeper}, time.Minute, zk.WithLogger(quiet{}), zk.WithEventCallback(func(e zk.Event) {
		if e.Type == zk.EventNodeDeleted {
			ended <- e.Path
		}
	}))
	succeed(t, err)
	t.Cleanup(observer.Close)
	okapi := s.Members[0].ZooKeeper
	var sessions []int64
	for i, c := range clients {
		_, _, _, err := observer.ExistsW(paths[i])
		succeed(t, err)
		sessions = append(sessions, c.SessionID())
	}
	for _, c := range clients {
		c.leaveFor(t, s.server.ZooKeeper)
	}
	for _, c := range clients {
		c.awaitAt(t, s.server.ZooKeeper)
		c.target.Store(&okapi)
	}
	waittest.Until(t, "the sessions end at the old server", func() bool { return len(ended) == len(paths) })
	for _, want := range slices.Backward(paths) {
		if got := <-ended; got != want {
			t.Errorf("%s has ended in the place of %s", got, want)
		}
	}
	for i, c := range clients {
		if c.awaitAt(t, okapi); c.SessionID() != sessions[i] {
			t.Errorf("client %d has lost its session", i)
		}
	}
	s.want("holder", "ls /")
	select {
	case e := <-seen:
		if e.Type == zk.EventNodeDeleted {
			t.Error("a client that only watches has seen another one end")
		}
	default:
	}
}

// A client sees at the old server that a holder has ended, which still has its lock at okapi. It must not bring that
// belief to okapi.
func TestFollowExpiresClientThatSawFork(t *testing.T) {
	for name, restarts := range map[string]bool{"after a transaction": false, "at the start of an epoch": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, clients := replaceRunningServer(t, "/holder", "/waiter")
			waiter, session := clients[1], clients[1].SessionID()
			waiter.leaveFor(t, s.server.ZooKeeper)
			waiter.awaitAt(t, s.server.ZooKeeper)
			s.Terminate()
			hasEnded := func() bool { found, _, err := waiter.Exists("/holder"); return err == nil && !found }
			waittest.Until(t, "the holder expires at the old server", hasEnded)
			if restarts {
				s.stopServer()
				s.old.Start()
				waittest.Until(t, "the waiter reads again", hasEnded)
			}
			waiter.target.Store(&s.Members[0].ZooKeeper)
			s.Start()
			if waiter.awaitAt(t, s.Members[0].ZooKeeper); waiter.SessionID() == session {
				t.Error("the waiter has kept its session")
			}
			if found, _, err := waiter.Exists("/waiter"); found || err != nil {
				t.Errorf("the znode of the expired session is still there (%v)", err)
			}
		})
	}
}

// The operator gives up a cutover before any session has moved to okapi, and starts the ZooKeeper again.
// Its sessions stay.
func TestFollowEvictsNobodyAfterUnusedCutover(t *testing.T) {
	t.Parallel()
	s := followOneServer(t, false)
	c := connectSteered(t, s.server.ZooKeeper, "/lock", 30*time.Second)
	s.await("lock", "ls /")
	s.replace()
	connectZK(t, s.Members[0].ZooKeeper).Close()
	s.Terminate()
	s.old.Start()
	s.Start()
	s.await("runs", "follow status")
	waittest.Until(t, "the sessions expire at okapi", func() bool { answer := s.run("ls /"); return !answer.Failed() && !strings.Contains(answer.Out, "lock") })
	if found, _, err := c.Exists("/lock"); !found {
		t.Errorf("okapi has closed the session at the old server (%v)", err)
	}
}

// An idle client writes at the old server while okapi is down. okapi reports that, and refuses the rollback that would
// overwrite it. It closes no session there: that ZooKeeper may be in use again.
func TestFollowFindsWriteOfIdleClient(t *testing.T) {
	t.Parallel()
	s, c := returnToOldServer(t, false, true)
	c.write(t)
	s.Start()
	const verdict = "since the cutover, such as to /a."
	s.await(verdict, "follow status")
	s.want(verdict, "follow undo")
	if value, _, err := c.Get("/a"); string(value) != "late" {
		t.Errorf("the old server has %q, %v", value, err)
	}
	if found, _, err := c.Exists("/lock"); !found {
		t.Errorf("okapi has closed the session at the old server (%v)", err)
	}
}
