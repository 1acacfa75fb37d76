package main

import (
	"context"
	"fmt"
	"net"
	"path"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// clients are an etcd client and a ZooKeeper client, at okapi's default ports.
type clients struct {
	t    *testing.T
	etcd *clientv3.Client
	zk   *zk.Conn
}

// silent takes the log of the ZooKeeper client.
type silent struct{}

func (silent) Printf(string, ...any) {}

func (m *machine) clients() *clients {
	m.t.Helper()
	c := &clients{t: m.t}
	var err error
	c.etcd, err = clientv3.New(clientv3.Config{
		Endpoints: []string{"127.0.0.1:2379"}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return m.dial("127.0.0.1:2379") })},
	})
	if err != nil {
		m.t.Fatal(err)
	}
	c.zk, _, err = zk.Connect([]string{"127.0.0.1:2181"}, 30*time.Second, zk.WithLogger(silent{}), zk.WithDialer(func(_, address string, _ time.Duration) (net.Conn, error) { return m.dial(address) }))
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

func (c *clients) close() {
	c.zk.Close()
	_ = c.etcd.Close() // Nothing is pending.
}

// fill writes keys with history, and znodes.
func (c *clients) fill() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waittest.Deadline)
	defer cancel()
	for n := range 300 {
		if _, err := c.etcd.Put(ctx, fmt.Sprintf("key/%d", n%100), fmt.Sprintf("value %d", n)); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, node := range []string{"/app", "/app/a", "/app/a/b"} {
		if _, err := c.zk.Create(node, []byte("data of "+node), 0, zk.WorldACL(zk.PermAll)); err != nil {
			c.t.Fatal(err)
		}
	}
}

// everything returns what clients see: each key and znode, and the revision.
func (c *clients) everything() map[string]string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waittest.Deadline)
	defer cancel()
	got, err := c.etcd.Get(ctx, "\x00", clientv3.WithFromKey())
	if err != nil {
		c.t.Fatal(err)
	}
	all := map[string]string{"revision": fmt.Sprint(got.Header.Revision)}
	for _, kv := range got.Kvs {
		all["key "+string(kv.Key)] = kv.String()
	}
	c.walk("/app", all)
	return all
}

func (c *clients) walk(node string, all map[string]string) {
	c.t.Helper()
	data, stat, err := c.zk.Get(node)
	if err != nil {
		c.t.Fatalf("get %s: %v", node, err)
	}
	children, _, err := c.zk.Children(node)
	if err != nil {
		c.t.Fatalf("list %s: %v", node, err)
	}
	all["znode "+node] = fmt.Sprintf("%q %+v", data, *stat)
	for _, child := range children {
		c.walk(path.Join(node, child), all)
	}
}
