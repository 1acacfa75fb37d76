package conformance

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// writeInSession makes writes at a server, and leaves no session behind.
func writeInSession(t *testing.T, server *harness.Member, write func(conn *zk.Conn)) {
	t.Helper()
	conn := connectZK(t, server.ZooKeeper)
	defer conn.Close()
	write(conn)
}

// The leader's log lacks an epoch with only a quota, which no digest covers. okapi finds that without a request, so
// a cutover from the stopped ensemble cannot lose it. The mismatch outlasts a restart of okapi.
func TestFollowFinishFindsMissedQuota(t *testing.T) {
	t.Parallel()
	const quota = "/zookeeper/quota/app"
	ensemble := startEnsemble(t, 1, "-Dzookeeper.snapshotSizeFactor=1", "-Dzookeeper.preAllocSize=64", "-Dzookeeper.snapCount=20")
	server := ensemble.Members[0]
	restart := func() {
		stopServers(t, ensemble)
		ensemble.Start()
	}
	writeInSession(t, server, func(conn *zk.Conn) { // The leader sends only logs that are smaller than its snapshot.
		succeed(t, errorOf(conn.Create("/app", make([]byte, 900_000), 0, zk.WorldACL(zk.PermAll))))
	})
	restart()
	writeInSession(t, server, func(*zk.Conn) {})
	o := startTrial(t, 3, "--follow-zookeeper", server.Peer)
	o.Terminate()
	restart()
	writeInSession(t, server, func(conn *zk.Conn) { succeed(t, errorOf(createAt(conn, quota))) })
	restart() // A new leader takes a snapshot.
	stopServers(t, ensemble)
	succeed(t, os.Remove(filepath.Join(server.DataDir, "version-2", "log.300000001")))
	ensemble.Start()
	writeInSession(t, server, func(conn *zk.Conn) { succeed(t, errorOf(createAt(conn, "/later"))) })
	o.Start()
	o.await("later", "ls /")
	o.await("some znodes differ", "follow status")

	stopServers(t, ensemble)
	o.want(quota+" is missing in okapi", "follow finish")
	o.Kill()
	ensemble.Start()
	o.Start()
	o.await("some znodes differ", "follow status")
	o.awaitSuccess("put /forwarded 1")
	o.awaitSuccess("follow resume")
	o.await("equal at", "follow status")
	o.await("belong to this cluster now", "follow finish")
	o.want("app", "ls /zookeeper/quota")
}

// A restored ZooKeeper without digests has used the copy's zxids again, so the catch-up shows nothing. Each side has a
// write that the other lacks. Neither a cutover nor a resume may lose one, and the documented steps keep both.
func TestFollowFinishFindsHiddenRestore(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 1, "-Dzookeeper.digest.enabled=false")
	server, backup := ensemble.Members[0], t.TempDir()+"/backup"
	create := func(path string) {
		writeInSession(t, server, func(conn *zk.Conn) { succeed(t, errorOf(createAt(conn, path))) })
	}
	create("/orders")
	stopServers(t, ensemble)
	succeed(t, os.CopyFS(backup, os.DirFS(server.DataDir)))
	ensemble.Start()
	create("/orders/precious")
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer, "--follow-read-only")
	o.Terminate()
	stopServers(t, ensemble)
	succeed(t, os.RemoveAll(server.DataDir), os.Rename(backup, server.DataDir))
	ensemble.Start()
	create("/orders/other")
	create("/later")
	o.Start()
	o.await("not verified", "follow status")

	const differences = "/orders/other is missing in okapi; /orders/precious is only in okapi"
	o.want(differences, "follow finish --dry-run")
	saved := t.TempDir() + "/copy.backup"
	o.awaitSuccess("snapshot save " + saved)
	o.awaitSuccess("follow resume")
	o.await("restored from a backup", "follow status")
	o.want("precious", "ls /orders")
	o.awaitSuccess("follow resume")
	o.await("some znodes differ", "follow status")

	o = startTrial(t, 1, "--follow-zookeeper", server.Peer)
	o.want("D\t/orders/precious", "diff -r / --names --from "+saved)
	o.want("1 created", "restore /orders/precious --yes --from "+saved)
	o.await("belong to this cluster now", "follow finish")
	o.want("other\nprecious", "ls /orders")
}

// Each new leader of okapi compares its copy while clients write. None finds a mismatch.
func TestFollowVerifiesUnderLoad(t *testing.T) {
	// The copy's last transaction stays in the leader's log, so no catch-up needs a snapshot.
	server := startEnsemble(t, 1, "-Dzookeeper.commitLogCount=1000000").Members[0]
	writeInSession(t, server, func(*zk.Conn) {})
	o := startTrial(t, 3, "--follow-zookeeper", server.Peer)
	var writers sync.WaitGroup
	stop := make(chan struct{})
	defer writers.Wait()
	defer close(stop)
	for number := range uint64(3) {
		writers.Go(func() { writeUntil(t, stop, number, server.ZooKeeper) })
	}
	for _, next := range o.Others(o.Leader()) {
		o.awaitSuccess("member move-leader " + next.Name)
		waittest.Eventually(t, next.Name+" verifies the copy", func() string {
			if next.Logged("the copy equals a snapshot") == "" {
				return o.run("follow status").String()
			}
			return ""
		})
	}
}
