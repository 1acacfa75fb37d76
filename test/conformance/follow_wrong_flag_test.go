package conformance

import (
	"fmt"
	"net"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// restartFollower restarts a member that does not lead, with another value of a flag.
func (o trial) restartFollower(flag, value string) *harness.Member {
	m := o.Others(o.Leader())[0]
	m.Terminate()
	harness.Set(m, flag, value)
	m.Start()
	m.WaitReady()
	return m
}

// startClone starts an etcd with these keys. All such etcds have the same cluster id.
func startClone(t *testing.T, keys ...string) *harness.Member {
	m := harness.NewEtcd(t, tools)
	const peer = "http://127.0.0.1:1" // Nobody dials it.
	m.Join("--initial-cluster", m.Name+"="+peer)
	harness.Set(m, "--initial-advertise-peer-urls", peer)
	m.Start()
	m.WaitReady()
	client := etcdClient(t, m)
	for _, key := range keys {
		succeed(t, errorOf(client.Put(t.Context(), key, "1")))
	}
	return m
}

// The flag of one member names a clone of the etcd. What that member acknowledges is at the followed etcd.
func TestFollowFlagNamesClone(t *testing.T) {
	etcd, fresh, used := startClone(t, "a"), startClone(t, "a"), startClone(t, "a", "w", "x", "y", "z")
	o := startTrial(t, 3, "--follow-etcd", etcd.Client)
	client, done := etcdClient(t, o.restartFollower("--follow-etcd", fresh.Client)), make(chan error, 1)
	succeed(t, errorOf(client.Grant(t.Context(), 600)))
	runEtcdctl(t, fresh, "put both 1")
	runEtcdctl(t, etcd, "put both 1")
	succeed(t, errorOf(client.Grant(t.Context(), 600))) // An equal change does not make it the same etcd.
	go func() { done <- errorOf(client.Put(t.Context(), "lost", "1")) }()
	awaitEtcdctl(t, fresh, "lost", "get lost")
	runEtcdctl(t, etcd, "put b 1")
	if <-done == nil {
		t.Fatal("a write is acknowledged that only the clone has")
	}
	succeed(t, errorOf(client.Put(t.Context(), "retried", "1")))
	awaitEtcdctl(t, etcd, "retried", "get retried")

	m := o.restartFollower("--follow-etcd", used.Client)
	runEtcdctl(t, m, "put first 1")
	awaitEtcdctl(t, etcd, "first", "get first")
	if m.Logged("may name another etcd") == "" {
		t.Errorf("no warning in the log:\n%s", m.LogTail())
	}
}

// The flag of one member names another ensemble, with a lower and then a higher zxid. Its clients use the followed one.
func TestFollowFlagNamesOtherEnsemble(t *testing.T) {
	followed, other := startEnsemble(t, 1), startEnsemble(t, 1)
	source := connectZK(t, followed.Members[0].ZooKeeper)
	o := startTrial(t, 3, "--follow-zookeeper", followed.Members[0].Peer)
	for round := range 2 {
		m, path := o.restartFollower("--follow-zookeeper", other.Members[0].Peer), fmt.Sprint("/round", round)
		succeed(t, errorOf(createAt(connectZK(t, m.ZooKeeper), path)), source.Delete(path, 0))
		other.Kill()
		other.Start()
	}
}

// Each member may name another server of the etcd. That costs few reads, and leases survive the loss of the leader's.
func TestFollowFlagNamesOtherServer(t *testing.T) {
	etcds, _ := newEtcds(t)
	o := startTrial(t, 3, "--follow-etcd", etcds[0].Client)
	direct, m := etcdClient(t, etcds[1]), o.restartFollower("--follow-etcd", etcds[1].Client)
	lease, err := direct.Grant(t.Context(), 600)
	succeed(t, err)
	for range 10 {
		succeed(t, errorOf(direct.Put(t.Context(), "a", "1")))
	}
	before := callsAt(t, etcds[1], "Range")
	succeed(t, errorOf(etcdClient(t, m).Put(t.Context(), "b", "1")))
	if reads := callsAt(t, etcds[1], "Range") - before; reads > 10 {
		t.Errorf("a write costs %d reads", reads)
	}

	never := []clientv3.Cmp{clientv3.Compare(clientv3.Version("none"), ">", 0)}
	for _, op := range []clientv3.Op{
		clientv3.OpPut("a", "", clientv3.WithIgnoreValue()),
		clientv3.OpDelete("none"),
		clientv3.OpTxn(never, []clientv3.Op{clientv3.OpPut("x", "")}, nil),
		clientv3.OpTxn(never, nil, []clientv3.Op{clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete("a")}, nil), clientv3.OpPut("x/1", "")}),
		clientv3.OpDelete("x/", clientv3.WithPrefix()),
		clientv3.OpDelete("a", clientv3.WithFromKey()),
	} {
		succeed(t, errorOf(etcdClient(t, m).Do(t.Context(), op)))
	}

	etcds[0].Kill()
	awaitEtcdctl(t, etcds[1], "OK", "put c 1")
	runEtcdctl(t, etcds[1], "compact 17")
	m.Terminate()
	m.Start()
	awaitEtcdctl(t, m, "keepalived", fmt.Sprintf("lease keep-alive --once %x", lease.ID))
}

// The status names a member that cannot forward, before any client has tried. The warning ends with its cause.
func TestFollowFlagNamesNoServer(t *testing.T) {
	etcd, address := startEtcdWith(t), harness.FreeAddress(t)
	o := startTrial(t, 3, "--follow-etcd", etcd.Client)
	m := o.Others(o.Leader())[0]
	m.Terminate()
	harness.Set(m, "--follow-etcd", address)
	m.Start()
	o.await(m.Name+" cannot forward", "status")
	if !strings.Contains(m.Logged("cannot forward"), "connection refused") {
		t.Errorf("no reason in the log:\n%s", m.LogTail())
	}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	succeed(t, err)
	new(cable).serve(t, listener, etcd.Client)
	waittest.Until(t, "the warning has gone", func() bool {
		out := o.run("status").Out
		return strings.Contains(out, m.Name) && !strings.Contains(out, "cannot forward")
	})
}
