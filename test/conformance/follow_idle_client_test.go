package conformance

import (
	"net"
	"slices"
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

// connectSteered returns a client with an ephemeral znode.
func connectSteered(t *testing.T, address, path string, timeout time.Duration) *steeredClient {
	c := new(steeredClient)
	c.target.Store(&address)
	conn, _, err := zk.Connect([]string{address}, timeout, zk.WithLogger(quiet{}), zk.WithDialer(c.dial))
	succeed(t, err)
	t.Cleanup(conn.Close)
	c.Conn = conn
	c.read(t)
	succeed(t, errorOf(conn.Create(path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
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

// The old server still runs after the cutover. okapi evicts the client that goes back, before it gives its lock away.
// The session of a client that stays is left alone.
func TestFollowEvictsOnlyAbsentClient(t *testing.T) {
	t.Parallel()
	s := followOneServer(t, false)
	s.creator.Close()
	okapi := s.Members[0].ZooKeeper
	leaves := connectSteered(t, okapi, "/leaves", 16*time.Second)
	connectSteered(t, okapi, "/stays", time.Minute)
	s.await("belong to this cluster now", "follow finish")
	session := leaves.SessionID()
	leaves.target.Store(&s.server.ZooKeeper)
	succeed(t, (*leaves.last.Load()).Close())
	leaves.awaitAt(t, s.server.ZooKeeper)
	if leaves.awaitAt(t, okapi); leaves.SessionID() != session {
		t.Error("the client has lost its session")
	}
	s.want("leaves", "ls /")
	if children, _, err := connectZK(t, s.server.ZooKeeper).Children("/"); err != nil || slices.Contains(children, "leaves") || !slices.Contains(children, "stays") {
		t.Errorf("the old server has %q, %v", children, err)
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
