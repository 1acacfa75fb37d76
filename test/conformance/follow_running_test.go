package conformance

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// movedClient is a client that has moved from a ZooKeeper to okapi. Each of its writes needs the outcome of the last
// one.
type movedClient struct {
	conn    *zk.Conn
	events  <-chan zk.Event
	path    string
	session int64
	// writes and longest are how many there were, and how long one of them took at most.
	writes  int32
	longest time.Duration
}

// newMovedClient connects to a member of okapi, and creates an ephemeral znode.
func newMovedClient(t *testing.T, number int, address string) *movedClient {
	t.Helper()
	conn, events, err := zk.Connect([]string{address}, 10*time.Second, zk.WithLogger(quiet{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	c := &movedClient{conn: conn, events: events, path: fmt.Sprintf("/moved-%d", number)}
	if _, err := conn.Create(c.path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	c.session = conn.SessionID()
	return c
}

// write writes until stop is closed, and returns the first error.
func (c *movedClient) write(stop <-chan struct{}) error {
	for {
		select {
		case <-stop:
			return nil
		default:
		}
		began := time.Now()
		stat, err := c.conn.Set(c.path, []byte(fmt.Sprint(c.writes)), c.writes)
		if err != nil {
			return fmt.Errorf("write %d: %w", c.writes, err)
		}
		c.writes++
		c.longest = max(c.longest, time.Since(began))
		if stat.Version != c.writes {
			return fmt.Errorf("write %d made version %d", c.writes, stat.Version)
		}
	}
}

// TestReplaceRunningZooKeeper takes over from a ZooKeeper that runs, after all clients have moved to okapi. They write
// all the time, stay connected, and get no error.
func TestReplaceRunningZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	source := harness.NewEnsemble(t, harness.RequireJars(t), 3)
	source.Start()
	var peers []string
	for _, m := range source.Members {
		peers = append(peers, m.Peer)
	}
	to := harness.NewCluster(t, tools, 3, append([]string{"--follow-zookeeper", strings.Join(peers, ",")}, harness.LikeZooKeeper...)...)
	to.Start()
	waittest.Eventually(t, "okapi follows", func() string {
		if now := followStatus(t, to.Members[0]); now.Phase != "following" || now.Server == "" {
			return fmt.Sprintf("%+v", now)
		}
		return ""
	})
	finish := func() harness.Answer {
		return tools.RunOkapi(t, "follow", "finish", "--endpoints", to.Members[0].Client)
	}
	left, _, err := zk.Connect([]string{source.Members[1].ZooKeeper}, 10*time.Second, zk.WithLogger(quiet{}))
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := left.Get("/"); err != nil {
		t.Fatal(err)
	}
	if answer := finish(); !strings.Contains(answer.Messages, "clients are connected to it: 1") {
		t.Errorf("a client has not moved, and okapi follow finish says %v", answer)
	}
	left.Close()

	stop, failed := make(chan struct{}), make(chan error, 6)
	var load sync.WaitGroup
	var clients []*movedClient
	for i := range cap(failed) {
		c := newMovedClient(t, i, to.Members[i%3].ZooKeeper)
		clients = append(clients, c)
		load.Go(func() {
			if err := c.write(stop); err != nil {
				failed <- fmt.Errorf("%s: %w", c.path, err)
			}
		})
	}
	time.Sleep(time.Second) // in which they write
	answer := finish()
	if answer.Failed() || !strings.Contains(answer.Out, "Clients stayed connected") {
		t.Errorf("okapi follow finish: %v", answer)
	}
	t.Log(answer.Out)
	time.Sleep(time.Second)
	close(stop)
	load.Wait()
	close(failed)
	for err := range failed {
		t.Error(err)
	}
	for _, c := range clients {
		t.Logf("%s: %d writes, the longest took %v", c.path, c.writes, c.longest)
		if _, stat, err := c.conn.Get(c.path); err != nil || stat.EphemeralOwner != c.session || stat.Version != c.writes {
			t.Errorf("%s: %+v, %v; want version %d of the session %x", c.path, stat, err, c.writes, c.session)
		}
		for len(c.events) > 0 {
			if e := <-c.events; e.State == zk.StateDisconnected {
				t.Errorf("%s was disconnected", c.path)
			}
		}
	}
	if status := tools.RunOkapi(t, "follow", "status", "--endpoints", to.Members[0].Client); !strings.Contains(status.Out, "still runs, without clients: stop it") {
		t.Errorf("okapi follow status: %v", status)
	}
}
