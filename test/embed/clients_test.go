package embed_test

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// sessionTimeout is the longest that a member grants by default. No session ends by itself during a test.
const sessionTimeout = 40 * time.Second

var open = zk.WorldACL(zk.PermAll)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func etcdClient(t testing.TB, address string) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// grant grants a lease, and attaches a key to it.
func grant(t *testing.T, c *clientv3.Client, key string, ttl int64) clientv3.LeaseID {
	t.Helper()
	lease, err := c.Grant(t.Context(), ttl)
	must(t, err)
	_, err = c.Put(t.Context(), key, "", clientv3.WithLease(lease.ID))
	must(t, err)
	return lease.ID
}

// wantKeys checks which keys exist. The znode /a is the key /zk/a.
func wantKeys(t *testing.T, c *clientv3.Client, want map[string]bool) {
	t.Helper()
	for key, exists := range want {
		got, err := c.Get(t.Context(), key)
		must(t, err)
		if (got.Count == 1) != exists {
			t.Errorf("%s exists: got %t, want %t", key, !exists, exists)
		}
	}
}

// session is a ZooKeeper client.
type session struct {
	*zk.Conn
	t      testing.TB
	states chan zk.State
}

// connect opens a session. With a dialer, the client connects through that.
func connect(t testing.TB, address string, dialer ...zk.Dialer) session {
	t.Helper()
	s := session{t: t, states: make(chan zk.State, 1000)}
	dial := zk.Dialer(net.DialTimeout)
	if len(dialer) > 0 {
		dial = dialer[0]
	}
	note := func(e zk.Event) {
		if e.Type == zk.EventSession {
			s.states <- e.State
		}
	}
	var err error
	s.Conn, _, err = zk.Connect([]string{address}, sessionTimeout, zk.WithDialer(dial), zk.WithEventCallback(note),
		zk.WithLogger(slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)))
	must(t, err)
	t.Cleanup(s.Close)
	s.await(zk.StateHasSession)
	return s
}

// await waits until the client reports a state.
func (s session) await(want zk.State) {
	s.t.Helper()
	limit := time.After(waittest.Deadline)
	for {
		select {
		case got := <-s.states:
			if got == want {
				return
			}
		case <-limit:
			s.t.Fatalf("the client never reported %v", want)
		}
	}
}

func (s session) create(path string, flags int32) {
	s.t.Helper()
	_, err := s.Create(path, nil, flags, open)
	must(s.t, err)
}
