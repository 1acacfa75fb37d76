package conformance

import (
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/test/harness"
)

// With full disks, the copy stands still. No write goes to a source then, and none sends its changes in vain.
func TestFollowWithFullDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	ensemble, etcd := startBoth(t)
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", ensemble.Members[0].Peer, "--follow-etcd", "http://"+etcd.Client)}
	disk := harness.MountMemory(o.Members[0], 600<<20)
	o.Start()
	o.await("equal at zxid", "follow status")
	disk.Fill(200 << 20)
	o.await("are full", "follow finish etcd --dry-run")
	o.want("are full", "put /a 1")
	console{t, o.Members[0], new(int)}.etcdFails("space", "put", "a", "1")
	if r, err := etcdClient(t, etcd).Get(t.Context(), "a"); err != nil || r.Count > 0 {
		t.Errorf("the etcd has %v, %v", r, err)
	}
	runEtcdctl(t, etcd, "put b the-value")
	o.await("gets nothing new", "follow status")
	requireNoNewWatch(t, etcd)
	disk.Empty()
	o.await("the-value", "get key:b")
}

// While the copy stands still, okapi still follows auth enable, and users can log in.
func TestFollowEtcdUsersWithFullDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools, "--bcrypt-cost", "4")
	etcd.Start()
	etcd.WaitReady()
	runEtcdctl(t, etcd, "put a the-value", "user add root:secret", "role add root", "user grant-role root root")
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+etcd.Client, "--follow-etcd-user", "root:secret")}
	disk := harness.MountMemory(o.Members[0], 600<<20)
	o.Start()
	o.await("equal at", "follow status")
	disk.Fill(200 << 20)
	o.await("are full", "follow finish etcd --dry-run")
	o.Terminate()
	o.Members[0].Start()
	o.await("--disk-reserve", "follow status")
	runEtcdctl(t, etcd, "auth enable")
	for line, want := range map[string]string{"get a --consistency s": "user name is empty", "--user root:secret get a --consistency s": "the-value"} {
		awaitEtcdctl(t, o.Members[0], want, line)
	}
}

// The disk is above its reserve, but has no room for the snapshot of a second copy.
func TestFollowEtcdUsersWithoutRoomForCopy(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	etcd := startEtcdWith(t, "put a 1", "user add root:secret", "user grant-role root root")
	flags := []string{"--follow-etcd", "http://" + etcd.Client, "--follow-etcd-user", "root:secret", "--disk-reserve", "33554432"}
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, flags...)}
	disk := harness.MountMemory(o.Members[0], 600<<20)
	o.Start()
	o.await("equal at", "follow status")
	o.Terminate()
	there := etcdClient(t, etcd)
	for range 100 {
		succeed(t, errorOf(there.Put(t.Context(), "large", strings.Repeat("x", 1<<20))))
	}
	runEtcdctl(t, etcd, "compact --physical 100")
	disk.Fill(110 << 20)
	o.Members[0].Start()
	o.await("--disk-reserve", "follow status")
	runEtcdctl(t, etcd, "auth enable")
	awaitEtcdctl(t, o.Members[0], "user name is empty", "get a --consistency s")
}

// With full disks, a client of an old server gets an error for its write, and stays connected. A rollback still works.
func TestWayBackWithFullDisk(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	old := startEnsemble(t, 1)
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", old.Members[0].Peer, "--listen-zookeeper-observers", observerPorts(t))}
	disk := harness.MountMemory(o.Members[0], 600<<20)
	o.Start()
	o.await("belong to this cluster now", "follow finish")
	observeOkapi(t, stopServers(t, old), serverLines(t, old), o.run("follow back").Out)
	old.Start()
	conn := connectZK(t, old.Members[0].ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/a")))
	disk.Fill(200 << 20)
	o.await("Too few members have free disk space", "status")
	const quotaExceeded = "-125"
	for _, err := range []error{errorOf(createAt(conn, "/b")), errorOf(conn.Multi(&zk.SetDataRequest{Path: "/a", Version: -1}))} {
		if !strings.Contains(message(err), quotaExceeded) {
			t.Fatalf("a write returns %v", err)
		}
	}
	succeed(t, conn.Delete("/a", 0))
	o.want("have everything", "follow undo")
}
