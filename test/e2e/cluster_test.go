package e2e

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestSecurePeers runs three members that use TLS between each other.
func TestSecurePeers(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	authority := harness.NewAuthority(t)
	own := authority.Issue(pkix.Name{CommonName: "okapi"})
	c.SecurePeers(own.Cert, own.Key, authority.Cert)
	c.Start()
	everyWay(t, "secure", c.Members...)
	leader := c.Leader()
	leader.Kill()
	rest := c.Others(leader)
	for _, m := range rest {
		m.WaitReady()
	}
	everyWay(t, "two", rest...)
	leader.Start()
	leader.WaitReady()
	everyWay(t, "again", c.Members...)
	c.Terminate()
}

// TestGoingOverToTLS restarts members one by one, until all their links use TLS. All must serve meanwhile.
func TestGoingOverToTLS(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	authority := harness.NewAuthority(t)
	own := authority.Issue(pkix.Name{CommonName: "okapi"})
	for _, step := range []struct{ listen, advertise string }{
		{"http://%[1]s,https://%[1]s", "http://"}, {"http://%[1]s,https://%[1]s", "https://"}, {"https://%s", "https://"},
	} {
		for _, m := range c.Members {
			m.Terminate()
			for flag, value := range map[string]string{
				"--peer-cert-file": own.Cert, "--peer-key-file": own.Key, "--peer-trusted-ca-file": authority.Cert,
				"--listen-peer-urls": fmt.Sprintf(step.listen, m.Peer), "--initial-advertise-peer-urls": step.advertise + m.Peer,
			} {
				harness.Set(m, flag, value)
			}
			m.Start()
			for _, one := range c.Members {
				one.WaitReady()
			}
		}
	}
	everyWay(t, "over", c.Members...)
	c.Terminate()
}

// line is the network between a ZooKeeper client and the members. It can be cut.
type line struct {
	mu    sync.Mutex
	conns []net.Conn
	down  bool
}

var errDown = errors.New("the line is cut")

// dial is a zk.Dialer.
func (l *line) dial(network, address string, timeout time.Duration) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil, errDown
	}
	conn, err := net.DialTimeout(network, address, timeout)
	if err == nil {
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

// cut closes all connections and refuses new ones.
func (l *line) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = true
	for _, conn := range l.conns {
		_ = conn.Close()
	}
}

// TestSessions kills the leader after one client has vanished, while another one stays. The ephemeral znode of the
// first must go when its session has expired, and that of the second must stay.
func TestSessions(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	leader := c.Leader()
	rest := c.Others(leader)
	vanishes := new(line)
	gone, _, err := zk.Connect([]string{rest[0].ZooKeeper}, 4*time.Second, zk.WithLogger(silent{}), zk.WithDialer(vanishes.dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(gone.Close)
	stays, _, err := zk.Connect([]string{leader.ZooKeeper, rest[0].ZooKeeper, rest[1].ZooKeeper}, 10*time.Second, zk.WithLogger(silent{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stays.Close)
	for path, conn := range map[string]*zk.Conn{"/gone": gone, "/stays": stays} {
		if _, err := conn.Create(path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatalf("create %s: %v", path, err)
		}
	}
	session := stays.SessionID()
	vanishes.cut()
	leader.Kill()
	observer := dialZooKeeper(t, rest[1])
	waittest.Eventually(t, "end of a session whose client vanished", func() string {
		there, _, err := observer.Exists("/gone")
		switch {
		case err != nil:
			return err.Error()
		case there:
			return "its ephemeral znode is still there"
		}
		return ""
	})
	if there, stat, err := observer.Exists("/stays"); err != nil || !there || stat.EphemeralOwner != session {
		t.Errorf("the znode of the client that stayed: there %v, %+v, %v", there, stat, err)
	}
	waittest.Eventually(t, "the client that stayed goes on", func() string {
		if _, err := stays.Set("/stays", []byte("v"), -1); err != nil {
			return err.Error()
		}
		return ""
	})
	if stays.SessionID() != session {
		t.Errorf("the client that stayed has session %#x, had %#x", stays.SessionID(), session)
	}
}
