package conformance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestFollowFiles follows the files of a real ZooKeeper of one server under load, while that is killed and begins other
// logs. Then okapi takes over, and a client goes on with its session.
func TestFollowFiles(t *testing.T) {
	harness.RequireClients(t, tools)
	source := harness.NewZooKeeper(t, harness.RequireJars(t), "-Dzookeeper.snapCount=500", "-Dzookeeper.preAllocSize=100")
	source.Start()
	source.WaitReady()
	stop := make(chan struct{})
	var load sync.WaitGroup
	for i := range uint64(2) {
		load.Go(func() { writeUntil(t, stop, i, source.ZooKeeper) })
	}
	waittest.Eventually(t, "okapi can follow the files", func() string {
		answer := tools.RunOkapi(t, "follow", "check", source.DataDir, source.ZooKeeper)
		if answer.Failed() || !strings.Contains(answer.Out, " has the files of a ZooKeeper, up to zxid 0x") || !strings.Contains(answer.Out, " is ZooKeeper 3.") {
			return answer.String()
		}
		return ""
	})
	to := harness.NewCluster(t, tools, 1, append([]string{"--follow-zookeeper", source.DataDir + "," + source.ZooKeeper}, harness.LikeZooKeeper...)...)
	to.Start()
	copied := to.Members[0]
	equal := func(what string) {
		t.Helper()
		waittest.Eventually(t, what, func() string {
			if now := followStatus(t, copied); now.Phase != "following" || now.Server == "" || now.Differs != "" {
				return fmt.Sprintf("%+v", now)
			}
			return ""
		})
	}
	equal("okapi follows")
	for _, end := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		source.Signal(end)
		_ = source.WaitEnd() // Java ends with a status that names the signal.
		source.Start()
		source.WaitReady()
		equal(end.String())
	}
	close(stop)
	load.Wait()

	there, here := connectZK(t, source.ZooKeeper), connectZK(t, copied.ZooKeeper)
	waittest.Eventually(t, "okapi has all znodes with their Stats", func() string {
		return cmp.Diff(describeZnodes(t, there), describeZnodes(t, here))
	})
	trial{Cluster: to, t: t}.await("; clients can only read here; clients at the ZooKeeper itself: 1\n", "follow status")
	if _, err := here.Create("/here", nil, 0, zk.WorldACL(zk.PermAll)); err == nil || errors.Is(err, zk.ErrNodeExists) {
		t.Errorf("a client writes at okapi: %v", err)
	}
	if answer := tools.RunOkapi(t, "put", "/here", "1", "--endpoints", copied.Client); !strings.Contains(answer.String(), "clients can only read here: write to the ZooKeeper itself") {
		t.Errorf("okapi put: %v", answer)
	}
	finish := func() string {
		if answer := tools.RunOkapi(t, "follow", "finish", "--endpoints", copied.Client); answer.Failed() {
			return answer.String()
		}
		return ""
	}
	if problem := finish(); !strings.Contains(problem, "still runs") {
		t.Errorf("okapi takes over while the ZooKeeper runs: %s", problem)
	}
	var owner *zk.Conn
	waittest.Eventually(t, "a client that knows both addresses connects to the ZooKeeper", func() string {
		owner = connectZK(t, source.ZooKeeper, copied.ZooKeeper)
		_, err := owner.Create("/mine", []byte("1"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
		return message(err)
	})
	session := owner.SessionID()
	source.Signal(syscall.SIGTERM)
	_ = source.WaitEnd() // as above
	waittest.Eventually(t, "okapi takes over", finish)
	write := func() string { return message(errorOf(owner.Set("/mine", []byte("2"), -1))) }
	waittest.Eventually(t, "the client writes at okapi", write)
	copied.Terminate()
	copied.ZooKeeper = source.ZooKeeper
	harness.Set(copied, "--listen-zookeeper", source.ZooKeeper)
	copied.Start()
	waittest.Eventually(t, "the client writes at the old address", write)
	if _, stat, err := owner.Get("/mine"); err != nil || stat.EphemeralOwner != session || owner.SessionID() != session {
		t.Errorf("the client had the session %x and has %x, and its znode belongs to %+v, %v", session, owner.SessionID(), stat, err)
	}
}

// While okapi is stopped, the server goes through several epochs and purges their logs. The first zxid of an epoch
// follows any other, so the remaining logs look complete.
func TestFollowFilesAfterPurge(t *testing.T) {
	ensemble := startEnsemble(t, 1)
	server := ensemble.Members[0]
	harness.Configure(server, "autopurge.purgeInterval=1") // also at each start
	create := func(path string) {
		conn := connectZK(t, server.ZooKeeper)
		defer conn.Close()
		succeed(t, errorOf(createAt(conn, path)))
	}
	create("/orders")
	o := startTrial(t, 1, "--follow-zookeeper", server.DataDir+","+server.ZooKeeper)
	o.Terminate()
	for n := range 7 {
		create(fmt.Sprint("/orders/", n))
		ensemble.Kill()
		ensemble.Start()
	}
	if logs, _ := filepath.Glob(server.DataDir + "/version-2/log.[12]0000000?"); len(logs) > 0 {
		t.Fatalf("the ZooKeeper has not purged %v", logs)
	}
	o.Start()
	o.await("0\n1\n2\n3\n4\n5\n6\n", "ls /orders")
	o.await("equal at", "follow status")
}

// Each start of a standalone server begins a log. okapi reads all that it has missed. When the server moves to another
// directory, okapi refuses a cutover until it reads that one.
func TestFollowFilesOfRestartedServer(t *testing.T) {
	o := newFileTrial(t)
	o.startAndCreate("/orders")
	o.follow(o.source.DataDir)
	o.Terminate()
	for n := range 2 {
		o.source.Kill()
		o.startAndCreate(fmt.Sprint("/orders/", n))
	}
	succeed(t, os.Chtimes(o.source.DataDir+"/version-2", time.Time{}, time.Now().Add(-time.Hour)))
	o.follow(o.source.DataDir)
	o.want("0\n1\n", "ls /orders")

	moved := o.moveSource()
	o.startAndCreate("/orders/2")
	o.await("If its directories have moved", "follow status")
	o.want("A cutover is refused", "follow finish --dry-run")
	o.source.Kill()
	o.want("If its directories have moved", "follow finish")

	o.Terminate()
	o.startAndCreate("/orders/3")
	o.follow(moved)
	o.restartWith()
	o.awaitEqual()
	o.source.Kill()
	o.want("belong to this cluster now", "follow finish")
	o.want("0\n1\n2\n3\n", "ls /orders")

	o.Terminate() // After a reboot, the old service gets the port first.
	o.startAndCreate("/orders/late")
	o.source.Kill()
	o.Start()
	o.await("such as to /orders/late", "follow status")
}

// TestFollowFilesOfReturnedServer: the server writes in another directory, and then uses the same zxids in its old one.
// A restart of okapi does not hide that.
func TestFollowFilesOfReturnedServer(t *testing.T) {
	o := newFileTrial(t)
	o.startAndCreate("/orders")
	o.follow(o.source.DataDir)
	o.moveSource()
	o.startAndCreate("/orders/elsewhere")
	o.await("If its directories have moved", "follow status")

	o.Terminate()
	o.source.Kill()
	harness.Configure(o.source, "dataDir="+o.source.DataDir)
	o.startAndCreate("/orders/0")
	succeed(t, errorOf(createAt(connectZK(t, o.source.ZooKeeper), "/orders/1")))
	o.Start()
	o.await("may lack writes up to zxid", "follow status")
	o.want("may have written to another directory", "status")
	o.want("okapi follow resume zookeeper", "follow finish --dry-run")
	o.source.Kill()
	o.want("may have run on another directory", "follow finish")

	o.startAndCreate("/orders/2")
	o.want("Given up: what the ZooKeeper may have written standalone or to another directory", "follow resume zookeeper")
	o.awaitEqual()
	o.source.Kill()
	o.want("belong to this cluster now", "follow finish")
	o.want("0\n1\n2\n", "ls /orders")
}

// A stored refusal shows in the metrics. The operator does not give up those writes by clearing the etcd's verdict.
func TestFollowFilesRefusalBesideVerdict(t *testing.T) {
	o, etcd := newFileTrial(t), startEtcdWith(t, "put a 1")
	o.startAndCreate("/orders")
	harness.Set(o.Members[0], "--follow-etcd", etcd.Client)
	o.follow(o.source.DataDir)
	o.moveSource()
	o.startAndCreate("/orders/elsewhere")
	o.await("If its directories have moved", "follow status")
	o.source.Kill()
	harness.Configure(o.source, "dataDir="+o.source.DataDir)
	o.startAndCreate("/orders/0")
	succeed(t, errorOf(createAt(connectZK(t, o.source.ZooKeeper), "/orders/1")))
	o.await("0\n1\n", "ls /orders")
	if metrics, err := harness.Metrics(o.Members[0]); !strings.Contains(metrics, "\nokapi_follow_problem 1\n") {
		t.Errorf("okapi_follow_problem is not 1: %v", err)
	}

	etcd.Kill()
	succeed(t, os.RemoveAll(etcd.DataDir))
	etcd.Start()
	o.await("not the etcd that okapi has copied", "follow status")
	o.want("both sources", "follow resume")
	o.want("compares the source", "follow resume etcd")
	o.want("may lack writes up to zxid", "follow status")
}

// An operator restores a server without digests, to undo a delete. New sessions use the lost zxids again.
func TestFollowFilesAfterUndoneDelete(t *testing.T) {
	o, backup := newFileTrial(t, "-Dzookeeper.digest.enabled=false"), t.TempDir()
	o.startAndCreate("/orders")
	o.follow(o.source.DataDir)
	o.Terminate()
	succeed(t, os.CopyFS(backup, os.DirFS(o.source.DataDir)))
	conn := connectZK(t, o.source.ZooKeeper)
	succeed(t, conn.Delete("/orders", -1))
	conn.Close()
	o.follow(o.source.DataDir)
	o.await("equal at", "follow status")
	o.Terminate()

	o.source.Kill()
	succeed(t, os.RemoveAll(o.source.DataDir))
	succeed(t, os.Rename(backup, o.source.DataDir))
	o.source.Start()
	o.source.WaitReady()
	for range 5 {
		connectZK(t, o.source.ZooKeeper).Close()
	}
	o.Start()
	o.await("restored from a backup", "follow status")
	o.source.Kill()
	o.want("restored from a backup", "follow finish")
}

// fileTrial is one member that follows a standalone ZooKeeper.
type fileTrial struct {
	trial
	source *harness.Member
}

func newFileTrial(t *testing.T, javaFlags ...string) fileTrial {
	source := harness.NewZooKeeper(t, harness.RequireJars(t), append(javaFlags, "-Dzookeeper.preAllocSize=100")...)
	return fileTrial{trial{Cluster: harness.NewCluster(t, tools, 1), t: t}, source}
}

func (o fileTrial) startAndCreate(path string) {
	o.source.Start()
	o.source.WaitReady()
	conn := connectZK(o.t, o.source.ZooKeeper)
	defer conn.Close()
	succeed(o.t, errorOf(createAt(conn, path)))
}

func (o fileTrial) follow(dir string) {
	o.Members[0].Join(append(harness.Identity(o.Members[0]), "--follow-zookeeper", dir+","+o.source.ZooKeeper)...)
	o.Start()
	o.awaitEqual()
}

// awaitEqual also waits until okapi has reached the server.
func (o fileTrial) awaitEqual() { o.await("clients can only read here; clients at", "follow status") }

// moveSource stops the server, and points it at a copy of its directory.
func (o fileTrial) moveSource() (moved string) {
	o.source.Kill()
	moved = o.t.TempDir()
	succeed(o.t, os.CopyFS(moved, os.DirFS(o.source.DataDir)))
	harness.Configure(o.source, "dataDir="+moved)
	return moved
}

// okapi reads the files of one server of three. That one stops, and the others take a write.
func TestFollowFilesOfEnsembleRefusesFinish(t *testing.T) {
	ensemble := startEnsemble(t, 3)
	leader := ensemble.Leader()
	server, conn := ensemble.Others(leader)[0], connectZK(t, leader.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/copied")))
	o := fileTrial{startTrial(t, 1, "--follow-zookeeper", server.DataDir+","+server.ZooKeeper), server}
	o.awaitEqual()
	server.Kill()
	succeed(t, errorOf(createAt(conn, "/missed")))
	o.want("one server of an ensemble", "follow finish")
	o.want("clients can only read here", "put /a 1")
}
