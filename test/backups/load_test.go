package backups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

const (
	// writers is the number of clients of each protocol.
	writers = 3
	// pause is the time between two writes of a client.
	pause = 10 * time.Millisecond
	// callTimeout is the time limit for one call.
	callTimeout = 20 * time.Second
)

// write is a write that was acknowledged: one of etcd with its revision, or one of a znode with its Stat.
type write struct {
	acknowledged time.Time
	revision     int64
	znode        string
	stat         zk.Stat
}

// load is clients of both protocols that write all the time.
type load struct {
	// stop ends the clients, and waits for them.
	stop func()

	mu     sync.Mutex
	writes []write
}

func startLoad(t *testing.T, seed uint64, members []*harness.Member) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	l := &load{stop: func() { cancel(); all.Wait() }}
	t.Cleanup(l.stop)
	repeat := func(stream int, step func(random *rand.Rand) (write, error)) {
		all.Go(func() {
			for random := rand.New(rand.NewPCG(seed, uint64(stream))); ctx.Err() == nil; time.Sleep(pause) {
				if w, err := step(random); err == nil { // Others may have happened or not.
					w.acknowledged = time.Now()
					l.mu.Lock()
					l.writes = append(l.writes, w)
					l.mu.Unlock()
				}
			}
		})
	}
	for i := range writers {
		etcd, tree := dialEtcd(t, members...), dialZooKeeper(t, members...)
		context.AfterFunc(ctx, tree.Close)
		repeat(i, func(random *rand.Rand) (write, error) { return writeKeys(ctx, etcd, random) })
		repeat(writers+i, func(random *rand.Rand) (write, error) { return writeZnodes(tree, fmt.Sprint("/writer", i), random) })
	}
	return l
}

// acknowledged returns the writes so far, the oldest first.
func (l *load) acknowledged() []write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes)
}

// writeKeys changes keys in one revision.
func writeKeys(ctx context.Context, etcd *clientv3.Client, random *rand.Rand) (write, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	value := fmt.Sprint(random.Uint64())
	var options []clientv3.OpOption
	if random.IntN(50) == 0 {
		lease, err := etcd.Grant(ctx, 100_000)
		if err != nil {
			return write{}, err
		}
		options = append(options, clientv3.WithLease(lease.ID))
	}
	n := random.IntN(200)
	ops := []clientv3.Op{clientv3.OpPut(fmt.Sprint("key/", n), value, options...), clientv3.OpDelete(fmt.Sprint("key/", n+1)), clientv3.OpPut(fmt.Sprint("key/", n+2), value)}
	answer, err := etcd.Txn(ctx).Then(ops[:1+random.IntN(len(ops))]...).Commit()
	if err != nil {
		return write{}, err
	}
	return write{revision: answer.Header.Revision}, nil
}

// writeZnodes sets the znode of a client. Sometimes it first creates or deletes another one.
func writeZnodes(tree *zk.Conn, own string, random *rand.Rand) (write, error) {
	value, other := fmt.Append(nil, random.Uint64()), fmt.Sprint("/app/", random.IntN(20))
	switch random.IntN(6) { // These may be refused. The cluster's own history says what they did.
	case 0:
		_, _ = tree.Create(other, value, 0, zk.WorldACL(zk.PermAll))
	case 1:
		_, _ = tree.Multi(&zk.DeleteRequest{Path: other, Version: -1}, &zk.SetDataRequest{Path: "/app", Data: value, Version: -1})
	}
	stat, err := tree.Set(own, value, -1)
	if err != nil {
		return write{}, err
	}
	return write{znode: own, stat: *stat}, nil
}

// createZnodes creates what writeZnodes needs.
func createZnodes(t *testing.T, members []*harness.Member) {
	tree, names := dialZooKeeper(t, members...), []string{"/app"}
	for i := range writers {
		names = append(names, fmt.Sprint("/writer", i))
	}
	for _, name := range names {
		waittest.Eventually(t, "create "+name, func() string {
			if _, err := tree.Create(name, nil, 0, zk.WorldACL(zk.PermAll)); err != zk.ErrNodeExists {
				return problem(err)
			}
			return ""
		})
	}
}

// writeLarge writes more than fits into one piece of an upload, and returns the revision.
func writeLarge(t *testing.T, etcd *clientv3.Client) (revision int64) {
	value, random := make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	for i := range 9 {
		_, _ = random.Read(value) // It never fails.
		revision = put(t, etcd, fmt.Sprint("large/", i), string(value))
	}
	return revision
}

// put writes a key until that is acknowledged, and returns the revision.
func put(t *testing.T, etcd *clientv3.Client, key, value string) int64 {
	return call(t, "put "+key, func(ctx context.Context) (*clientv3.PutResponse, error) { return etcd.Put(ctx, key, value) }).Header.Revision
}

// call repeats a call until it succeeds: a cluster on a busy machine may change its leader at any time.
func call[T any](t *testing.T, what string, fn func(context.Context) (T, error)) (answer T) {
	t.Helper()
	waittest.Eventually(t, what, func() string {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
		defer cancel()
		var err error
		answer, err = fn(ctx)
		return problem(err)
	})
	return answer
}

func dialEtcd(t *testing.T, members ...*harness.Member) *clientv3.Client {
	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, m.Client)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// silent drops what go-zookeeper prints.
type silent struct{}

// Printf implements zk.Logger.
func (silent) Printf(string, ...any) {}

func dialZooKeeper(t *testing.T, members ...*harness.Member) *zk.Conn {
	var servers []string
	for _, m := range members {
		servers = append(servers, m.ZooKeeper)
	}
	conn, _, err := zk.Connect(servers, callTimeout, zk.WithLogger(silent{}))
	must(t, err)
	t.Cleanup(conn.Close)
	return conn
}
