package conformance

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// startEnsemble starts a ZooKeeper that takes observers, also if it has one server.
func startEnsemble(t *testing.T, servers int, properties ...string) *harness.Cluster {
	t.Helper()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), servers, properties...)
	for _, m := range ensemble.Members {
		harness.Configure(m, "standaloneEnabled=false")
	}
	ensemble.Start()
	return ensemble
}

// okapi keeps the znodes that a restored ZooKeeper lacks, also when that has gone on. Only the operator ends that.
func TestFollowRestoredZooKeeper(t *testing.T) {
	ensemble := startEnsemble(t, 1)
	server, other := ensemble.Members[0], t.TempDir()+"/other"
	write := func(path string) {
		conn := connectZK(t, server.ZooKeeper)
		defer conn.Close()
		succeed(t, errorOf(createAt(conn, path)))
	}
	swap := func() {
		ensemble.Kill()
		succeed(t, os.Rename(server.DataDir, other+".next"), os.Rename(other, server.DataDir), os.Rename(other+".next", other))
		ensemble.Start()
	}
	write("/orders")
	succeed(t, os.CopyFS(other, os.DirFS(server.DataDir)))
	write("/orders/precious")
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	o.Terminate()
	swap()
	write("/later")
	o.Start()
	o.await("okapi follow resume", "follow status")
	o.want("precious", "ls /orders")
	o.want("okapi follow resume", "put /b 1")
	o.recoverCopy().want("precious", "ls /orders")
	swap()
	o.Start()
	o.want("okapi has stopped following", "status")
	o.want("compares the source", "follow resume")
	o.await("equal at", "follow status")
}

// A start without the flag follows the source where it was last followed, not where it was copied.
func TestFollowEtcdAtNewAddress(t *testing.T) {
	etcd := harness.NewCluster(t, tools, 3)
	harness.ReplaceByEtcd(etcd, tools)
	etcd.Start()
	o := trial{Cluster: harness.NewCluster(t, tools, 1), t: t}
	o.Start()
	for _, m := range etcd.Members[:2] {
		o.restartWith("--follow-etcd", m.Client)
		o.await("equal at", "follow status")
	}
	etcd.Members[0].Kill()
	o.restartWith()
	o.await("equal at", "follow status")
}

// The address of a rejected etcd is not stored, also if only its snapshot shows that it is another one.
func TestFollowForgetsRejectedEtcd(t *testing.T) {
	start := func(key string, writes int) *harness.Member {
		m := startClone(t, slices.Repeat([]string{key}, writes)...)
		succeed(t, errorOf(etcdClient(t, m).Compact(t.Context(), int64(writes))))
		return m
	}
	right, other := start("a", 2), start("b", 9)
	o := trial{Cluster: harness.NewCluster(t, tools, 1), t: t}
	o.Start()
	o.restartWith("--follow-etcd", right.Client)
	o.await("equal at", "follow status")
	o.restartWith("--follow-etcd", other.Client)
	o.await("not the etcd that okapi has copied", "follow status")
	o.restartWith()
	o.await("has the keys of "+right.Client, "follow status")
	o.await("compares the source", "follow resume")
	o.await("equal at", "follow status")
}

// restartWith restarts a cluster of one member with other flags. It does not wait: a rejected etcd fails /health.
func (o trial) restartWith(flags ...string) {
	o.Terminate()
	o.Members[0].Join(append(harness.Identity(o.Members[0]), flags...)...)
	o.Members[0].Start()
}

// A session at another okapi prevents the cutover. A session here is not confirmed while the ZooKeeper is silent.
func TestFollowSessions(t *testing.T) {
	server := startEnsemble(t, 1, "-Djute.maxbuffer=1500000").Members[0]
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	other := startTrial(t, 1, "--follow-zookeeper", server.Peer, "--zookeeper-jute-maxbuffer", "1500000")
	client := newMovedClient(t, 1, other.Members[0].ZooKeeper)
	succeed(t, errorOf(client.conn.Set(client.path, make([]byte, 1_200_000), -1)))
	newMovedClient(t, 2, o.Members[0].ZooKeeper)
	elsewhere := fmt.Sprintf("not at this cluster: 1, such as %#x", uint64(client.session))
	o.want(elsewhere, "follow finish --dry-run")
	o.want(server.Peer+": it has sessions that are "+elsewhere, "follow finish")
	server.Signal(syscall.SIGSTOP)
	defer server.Signal(syscall.SIGCONT)
	time.Sleep(6 * time.Second) // of 10 in which the session lives
	var served atomic.Bool
	go func() { _, _, err := client.conn.Exists("/"); served.Store(err == nil) }()
	time.Sleep(time.Second)
	if served.Load() {
		t.Error("the client is still served")
	}
}

// okapi knows all voters, although its flag names one: it finds the next leader, and an undo needs all of them. The old
// servers may have local sessions.
func TestFollowUnnamedVoters(t *testing.T) {
	ensemble := startEnsemble(t, 3)
	first := ensemble.Leader()
	o := startTrial(t, 1, "--follow-zookeeper", first.Peer, "--listen-zookeeper-observers", observerPorts(t))
	if answer := tools.RunOkapi(t, "follow", "check", first.DataDir+","+first.ZooKeeper); !strings.Contains(answer.Messages, "one server of an ensemble") {
		t.Errorf("a check of its files: %v", answer)
	}
	client := newMovedClient(t, 1, o.Members[0].ZooKeeper)
	first.Kill()
	o.await("follows "+ensemble.Leader().Peer+", equal", "follow status")
	waittest.Eventually(t, "the client writes its ephemeral znode", func() string { return message(errorOf(client.conn.Set(client.path, nil, -1))) })
	first.Start()
	first.WaitReady()
	o.await("belong to this cluster now", "follow finish")
	observeOkapi(t, stopServers(t, ensemble), serverLines(t, ensemble), o.run("follow back").Out+"localSessionsEnabled=true\n")
	first.Start()
	o.await("has everything", "follow status")
	first.WaitReady()
	succeed(t, errorOf(createAt(connectZK(t, first.ZooKeeper), "/local")))
	o.want("1 of the 3 servers", "follow undo --servers "+first.Peer)
	ensemble.Others(first)[0].Start()
	o.await("another one would later serve wrong data", "follow undo")
	o.want("first move version-2", "follow undo --servers "+first.Peer)
}

// The stream ends cleanly after a time in which nothing came through. A stopped ZooKeeper may have had more.
func TestFollowFinishNeedsRecentBarrier(t *testing.T) {
	ensemble := startEnsemble(t, 1)
	l, err := net.Listen("tcp", harness.FreeAddress(t))
	succeed(t, err)
	var link cable
	link.serve(t, l, ensemble.Members[0].Peer)
	o := startTrial(t, 1, "--follow-zookeeper", l.Addr().String())
	heal := link.cut()
	succeed(t, errorOf(createAt(connectZK(t, ensemble.Members[0].ZooKeeper), "/late")), l.Close())
	time.Sleep(3 * time.Second)
	ensemble.Kill()
	heal()
	o.await("gets nothing new", "follow status")
	o.want("changes may be missing", "follow finish")
}

// Only the leader of okapi is cut off. A client at another member must not go on reading a copy that stands still.
func TestFollowStuckCopyDisconnects(t *testing.T) {
	server := startEnsemble(t, 1).Members[0]
	o, link := trial{Cluster: harness.NewCluster(t, tools, 3), t: t}, cable{}
	for i, address := range []string{link.to(t, server.Peer), server.Peer, server.Peer} {
		harness.Set(o.Members[i], "--follow-zookeeper", address)
	}
	o.Start()
	waittest.Until(t, "the first member follows", func() bool {
		o.run("member move-leader " + o.Members[0].Name)
		status := o.run("follow status").Out
		return strings.Contains(status, "equal at") && !strings.Contains(status, server.Peer)
	})
	client := newMovedClient(t, 1, o.Members[1].ZooKeeper)
	defer link.cut()()
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/new")))
	waittest.Until(t, "the client is disconnected", func() bool { return client.conn.State() != zk.StateHasSession })
}

// The copy lags when rm begins. Its undo must keep what the ZooKeeper had acknowledged before.
func TestFollowJobWaitsForCopy(t *testing.T) {
	server, link := startEnsemble(t, 1).Members[0], cable{}
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/app")), errorOf(createAt(conn, "/app/a")))
	o := startTrial(t, 1, "--follow-zookeeper", link.to(t, server.Peer))
	heal := link.cut()
	succeed(t, errorOf(createAt(conn, "/app/order")))
	time.AfterFunc(2*time.Second, heal)
	_, undo, _ := strings.Cut(o.run("rm -r /app --yes").Out, "to undo this: okapi ")
	o.want("3 created", undo+" --yes")
}

// The restored ZooKeeper has had more writes than it has lost, in a later epoch or with the same zxids. None
// reaches the copy, so that it can follow the correct data again.
func TestFollowRestoredZooKeeperOvertakes(t *testing.T) {
	for name, reusesEpoch := range map[string]bool{"later epoch": false, "same zxids": true, "unknown parent": true, "refused first": true} {
		t.Run(name, func(t *testing.T) {
			ensemble := startEnsemble(t, 1)
			server, backup, correct := ensemble.Members[0], t.TempDir()+"/backup", t.TempDir()+"/correct"
			create := func(paths ...string) {
				conn := connectZK(t, server.ZooKeeper)
				defer conn.Close()
				for _, path := range paths {
					if _, err := createAt(conn, path); path != "/orders" { // It may exist.
						succeed(t, err)
					}
					if path == "/orders/gone" {
						succeed(t, conn.Delete(path, -1))
					}
				}
			}
			create("/orders")
			succeed(t, os.CopyFS(backup, os.DirFS(server.DataDir)))
			later := []string{"/orders/a", "/orders/b", "/orders/c", "/orders/d"}
			if reusesEpoch {
				ensemble.Kill()
				ensemble.Start()
				later = append([]string{"/orders/gone"}, later...) // The counter of the parent shows nothing.
			}
			if name == "unknown parent" {
				later = []string{"/jobs", "/jobs/a", "/jobs/b", "/jobs/c", "/jobs/d", "/orders/gone"}
			}
			if name == "refused first" { // That transaction has no digest.
				later = []string{"/orders/gone", "/orders", "/orders/a"}
			}
			create("/orders/precious")
			o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
			o.Terminate()
			ensemble.Kill()
			succeed(t, os.Rename(server.DataDir, correct), os.Rename(backup, server.DataDir))
			ensemble.Start()
			create(later...)
			o.Start()
			o.await("restored from a backup", "follow status")
			o.await("okapi has stopped following", "status")
			o.want("compares the source", "follow resume") // too early
			o.await("okapi has stopped following", "status")
			if answer := o.run("ls /orders"); strings.TrimSpace(answer.Out) != "precious" {
				t.Fatalf("the copy has changed: %v", answer)
			}
			if !reusesEpoch || name == "refused first" { // The copy is at a zxid that the correct data lack.
				return
			}
			ensemble.Kill()
			succeed(t, os.RemoveAll(server.DataDir), os.Rename(correct, server.DataDir))
			ensemble.Start()
			create("/orders/next")
			o.want("compares the source", "follow resume")
			o.await("next", "ls /orders")
			o.await("equal at", "follow status")
			o.want("precious", "ls /orders")
		})
	}
}

// A client writes one znode after the restore. That gives it a new mzxid, which must not hide the restore.
func TestFollowRestoredZnodeIsWritten(t *testing.T) {
	for name, c := range map[string]struct{ lostWrite, want string }{
		"lost value":    {"put /a precious", "precious"},
		"lost deletion": {"rm /a", "does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			ensemble := startEnsemble(t, 1)
			server, backup := ensemble.Members[0], t.TempDir()+"/backup"
			write := func(line string) {
				if answer := tools.RunOkapi(t, append(strings.Fields(line), "--endpoints", server.ZooKeeper)...); answer.Failed() {
					t.Fatal(answer)
				}
			}
			write("put /a old")
			succeed(t, os.CopyFS(backup, os.DirFS(server.DataDir)))
			write(c.lostWrite)
			o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
			o.Terminate()
			ensemble.Kill()
			succeed(t, os.RemoveAll(server.DataDir), os.Rename(backup, server.DataDir))
			ensemble.Start()
			write("put /a other")
			write("put /b new")
			o.Start()
			o.await("restored from a backup", "follow status")
			o.want(c.want, "get /a --stale")
		})
	}
}

// The copy is at the beginning of an epoch. The backup has the same znodes and a lower epoch, so its writes look old.
func TestFollowRestoredToLowerEpoch(t *testing.T) {
	ensemble := startEnsemble(t, 1)
	server, backup := ensemble.Members[0], t.TempDir()+"/backup"
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/orders")))
	conn.Close()
	ensemble.Kill()
	succeed(t, os.CopyFS(backup, os.DirFS(server.DataDir)))
	ensemble.Start()
	ensemble.Kill()
	ensemble.Start()
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	ensemble.Kill()
	succeed(t, os.RemoveAll(server.DataDir), os.Rename(backup, server.DataDir))
	ensemble.Start()
	o.await("restored from a backup", "follow status")
	o.want("restored from a backup", "follow finish")
}

// recoverCopy stops a follower, and restores a new cluster from its directory. That cluster must take writes.
func (o trial) recoverCopy() trial {
	o.t.Helper()
	o.Terminate()
	next := trial{Cluster: harness.NewCluster(o.t, tools, 1), t: o.t}
	if answer := tools.RunOkapi(o.t, "snapshot", "restore", o.Members[0].DataDir, "--data-dir", next.Members[0].DataDir); answer.Failed() {
		o.t.Fatal(answer)
	}
	next.Start()
	for _, name := range []string{"/recovered", "key:recovered"} {
		next.run("put " + name + " new-value")
		next.want("new-value", "get "+name)
	}
	return next
}
