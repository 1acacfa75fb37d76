package conformance

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TTL nodes come back, in a snapshot and as a transaction. So does a transaction that ZooKeeper cannot log.
func TestWayBackKeepsTTLNodesAndLargeWrites(t *testing.T) {
	s := replaceOneServer(t, false)
	here, large := connectZK(t, s.Members[0].ZooKeeper), strings.Repeat("x", 600_000)
	create := func(path string, ttl time.Duration) {
		succeed(t, errorOf(here.CreateTTL(path, nil, zk.FlagTTL, zk.WorldACL(zk.PermAll), ttl)))
	}
	create("/copied", time.Hour)
	files := s.observe(serverLines(t, s.old), "extendedTypesEnabled=true")
	s.await("server.1 has everything", "follow status")
	succeed(t, errorOf(etcdClient(t, s.Members...).Txn(t.Context()).Then(clientv3.OpPut("/zk/x", large), clientv3.OpPut("/zk/y", large)).Commit()))
	there := connectZK(t, s.server.ZooKeeper)
	waittest.Until(t, "the old server has the large write", func() bool { has, _, err := there.Exists("/y"); return has && err == nil })
	create("/logged", time.Hour)
	s.await("have everything", "follow undo")
	s.await("Complete the rollback", "status")
	s.stopServer()
	restoreFiles(t, files)
	harness.Configure(s.server, "extendedTypesEnabled=true")
	s.old.Start()
	there = connectZK(t, s.server.ZooKeeper)
	for path, size := range map[string]int{"/copied": 0, "/logged": 0, "/x": len(large), "/y": len(large)} {
		if value, stat, err := there.Get(path); err != nil || len(value) != size || stat.EphemeralOwner != 0 {
			t.Errorf("%s has %d bytes, %+v, %v", path, len(value), stat, err)
		}
	}
	s.await("equal at", "follow status") // The digest covers each TTL.
}

// A rollback fails at a write above the etcd's request limit. Only okapi takes writes then.
func TestWayBackAboveRequestLimit(t *testing.T) {
	o, etcd := startEtcdTrial(t, "--max-request-bytes", "50000")
	o.want("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "put before 1", "put large "+strings.Repeat("x", 60_000))
	o.want("--max-request-bytes", "follow undo")
	awaitEtcdctl(t, o.Members[0], "OK", "put after 1")
	console{t, etcd, new(int)}.etcdFails("corrupt cluster", "put", "a", "1")
	etcd.Kill()
	harness.Set(etcd, "--max-request-bytes", "100000")
	etcd.Start()
	o.await("The etcd has all keys", "follow undo")
	console{t, etcd, new(int)}.wantEtcd("after\n1", "get", "after")
}

// A rollback gives up while clients outpace the etcd. It succeeds when they stop.
func TestWayBackUnderLoad(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	var writer atomic.Pointer[clientv3.Client]
	o := startTrial(t, 1, "--follow-etcd", etcdProxy{onAnswer: func(method string) {
		if c := writer.Load(); c != nil && method == txnMethod { // Each replayed write causes the next one.
			wait.Sleep(t.Context(), 100*time.Millisecond)
			if _, err := c.Put(t.Context(), "load", ""); err != nil {
				t.Error(err)
			}
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection()))
	o.want("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "put before 1")
	writer.Store(etcdClient(t, o.Members...))
	o.want("try again with less load", "follow undo")
	writer.Store(nil)
	console{t, etcd, new(int)}.etcdFails("corrupt cluster", "put", "a", "1")
	runEtcdctl(t, o.Members[0], "put after 1")
	o.want("The etcd has all keys", "follow undo")
	console{t, etcd, new(int)}.wantEtcd("after\n1", "get", "after")
}
