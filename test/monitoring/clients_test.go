package monitoring

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// callTimeout is the time limit for a request that must be answered.
const callTimeout = waittest.Deadline

// clients are one client of each protocol.
type clients struct {
	t         testing.TB
	etcd      *clientv3.Client
	zooKeeper *zk.Conn
	done      int
}

// dial connects clients of both kinds to one of the members.
func dial(t testing.TB, members ...*harness.Member) *clients {
	t.Helper()
	c := &clients{t: t}
	var urls, addresses []string
	for _, m := range members {
		urls, addresses = append(urls, "http://"+m.Client), append(addresses, m.ZooKeeper)
	}
	var err error
	c.etcd, err = clientv3.New(clientv3.Config{Endpoints: urls, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = c.etcd.Close() })
	c.zooKeeper, _, err = zk.Connect(addresses, 10*time.Second, zk.WithLogger(silent{}))
	must(t, err)
	t.Cleanup(c.zooKeeper.Close)
	return c
}

// silent drops what go-zookeeper prints.
type silent struct{}

// Printf implements zk.Logger.
func (silent) Printf(string, ...any) {}

// work writes, reads and watches this many times.
func (c *clients) work(rounds int) {
	c.t.Helper()
	for range rounds {
		c.done++
		ctx, cancel := context.WithTimeout(c.t.Context(), callTimeout)
		key, path := fmt.Sprintf("key-%d", c.done%100), fmt.Sprintf("/node-%d", c.done%100)
		_, err := c.etcd.Put(ctx, key, "value")
		must(c.t, err)
		_, err = c.etcd.Get(ctx, key)
		must(c.t, err)
		cancel()
		if _, err = c.zooKeeper.Create(path, []byte("value"), 0, zk.WorldACL(zk.PermAll)); err != zk.ErrNodeExists {
			must(c.t, err)
		}
		_, err = c.zooKeeper.Set(path, []byte("another"), -1)
		must(c.t, err)
		_, _, _, err = c.zooKeeper.GetW(path)
		must(c.t, err)
	}
}
