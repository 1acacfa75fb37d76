package conformance

import (
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// These tests cover what the guide says that a rollback to ZooKeeper loses.

// A ZooKeeper computes the password of a session from its id. A member without --listen-zookeeper-observers chooses
// random passwords after the cutover, so the ZooKeeper rejects those sessions.
func TestWayBackEndsSessionsWithRandomPasswords(t *testing.T) {
	t.Parallel()
	old := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	s := oneServer{old: old, server: old.Members[0]}
	harness.Configure(s.server, "standaloneEnabled=false", "maxSessionTimeout=600000")
	old.Start()
	s.trial = startTrial(t, 1, "--follow-zookeeper", s.server.Peer, "--zookeeper-max-session-timeout=600000")
	var address atomic.Pointer[string]
	address.Store(&s.Members[0].ZooKeeper)
	sessions := map[*zk.Conn]int64{}
	open := func() *zk.Conn {
		conn := connectZKAt(t, &address)
		sessions[conn] = conn.SessionID()
		return conn
	}
	beforeCutover := open()
	s.await("belong to this cluster now", "follow finish")
	s.stopServer()
	withoutFlag := open()
	s.restartWith("--listen-zookeeper-observers", observerPorts(t))
	withFlag := open()
	for conn, id := range sessions {
		if now := awaitSession(t, conn); now != id {
			t.Fatalf("the session %#x has ended before the rollback", id)
		}
	}

	s.rollBack()
	s.Terminate()
	address.Store(&s.server.ZooKeeper)
	for name, conn := range map[string]*zk.Conn{"before the cutover": beforeCutover, "without the flag": withoutFlag, "with the flag": withFlag} {
		if isKept, want := awaitSession(t, conn) == sessions[conn], conn != withoutFlag; isKept != want {
			t.Errorf("the session that was opened %s is kept: %t, want %t", name, isKept, want)
		}
	}
}

// The ACL of /zookeeper/config says who may reconfigure the ensemble. After a rollback, it must be set again.
func TestWayBackResetsConfigACL(t *testing.T) {
	t.Parallel()
	const config = "/zookeeper/config"
	old := startEnsemble(t, 1, "-Dzookeeper.DigestAuthenticationProvider.superDigest="+zk.DigestACL(0, "ann", "secret")[0].ID)
	s := oneServer{old: old, server: old.Members[0]}
	custom := append(zk.WorldACL(zk.PermRead), zk.DigestACL(zk.PermAll, "operator", "secret")...)
	requireACL := func(conn *zk.Conn, want []zk.ACL) {
		t.Helper()
		if got, _, err := conn.GetACL(config); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s has the ACL %v, %v; want %v", config, got, err, want)
		}
	}
	setACL := func(conn *zk.Conn) {
		t.Helper()
		succeed(t, errorOf(conn.SetACL(config, custom, -1)))
		requireACL(conn, custom)
		conn.Close()
	}
	setACL(connectZK(t, s.server.ZooKeeper))
	s.trial = startTrial(t, 1, "--follow-zookeeper", s.server.Peer, "--listen-zookeeper-observers", observerPorts(t))
	s.await("belong to this cluster now", "follow finish")
	s.stopServer()
	s.rollBack()
	conn := connectZK(t, s.server.ZooKeeper)
	requireACL(conn, zk.WorldACL(zk.PermRead))
	setACL(conn)
	s.awaitSuccess("put /later 1")
	s.await("equal at", "follow status")
}

// rollBack gives the znodes back to the stopped server, as the guide says.
func (s oneServer) rollBack() {
	s.t.Helper()
	files := s.observe(serverLines(s.t, s.old), "")
	s.await("server.1 has everything", "follow status")
	s.await("have everything", "follow undo")
	s.stopServer()
	restoreFiles(s.t, files)
	s.old.Start()
	s.await("equal at", "follow status")
}

// connectZKAt opens a session whose client uses the current address for each connection.
func connectZKAt(t *testing.T, address *atomic.Pointer[string]) *zk.Conn {
	t.Helper()
	dial := func(network, _ string, timeout time.Duration) (net.Conn, error) {
		c, err := net.DialTimeout(network, *address.Load(), timeout)
		return impatient{c}, err
	}
	conn, _, err := zk.Connect([]string{*address.Load()}, 10*time.Minute, zk.WithLogger(quiet{}), zk.WithDialer(dial))
	succeed(t, err)
	t.Cleanup(conn.Close)
	awaitSession(t, conn)
	return conn
}

// awaitSession returns the id of a session that a server has accepted. The client replaces one that has ended.
func awaitSession(t *testing.T, conn *zk.Conn) int64 {
	t.Helper()
	waittest.Eventually(t, "the client has a session", func() string { return message(errorOf(conn.Sync("/"))) })
	return conn.SessionID()
}
