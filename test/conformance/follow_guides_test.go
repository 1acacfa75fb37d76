package conformance

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// The guides name limits for the time while okapi follows. These tests go up to them.

// notReadOnly is how the client prints ZooKeeper's code NOTREADONLY.
const notReadOnly = "-119"

func TestFollowTrialAnswersNotReadOnly(t *testing.T) {
	t.Parallel()
	o := startTrial(t, 1, "--follow-zookeeper", startEnsemble(t, 1).Members[0].Peer, "--follow-read-only")
	conn := connectZK(t, o.Members[0].ZooKeeper)
	for request, err := range map[string]error{"create": errorOf(createAt(conn, "/a")), "sync": errorOf(conn.Sync("/"))} {
		if !strings.Contains(message(err), notReadOnly) {
			t.Errorf("%s returns %v, want NOTREADONLY", request, err)
		}
	}
}

// Without the ZooKeeper, nobody can confirm a session.
func TestFollowRefusesClientsDuringOutage(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 1)
	o := startTrial(t, 1, "--follow-zookeeper", ensemble.Members[0].Peer)
	ensemble.Kill()
	o.await("gets nothing new", "follow status")
	conn, events, err := zk.Connect([]string{o.Members[0].ZooKeeper}, waittest.Deadline, zk.WithLogger(quiet{}))
	succeed(t, err)
	defer conn.Close()
	for e := <-events; e.State != zk.StateDisconnected; e = <-events {
		if e.State == zk.StateHasSession {
			t.Fatal("a new client has got a session")
		}
	}
	ensemble.Start()
	waittest.Eventually(t, "the client writes", func() string { return message(errorOf(conn.Set("/", nil, -1))) })
}

func TestFollowFullDiskDisconnectsClients(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", startEnsemble(t, 1).Members[0].Peer)}
	disk := harness.MountMemory(o.Members[0], 600<<20)
	o.Start()
	o.await("equal at", "follow status")
	client := newMovedClient(t, 1, o.Members[0].ZooKeeper)
	disk.Fill(200 << 20)
	waittest.Until(t, "the client is disconnected", func() bool { return client.conn.State() != zk.StateHasSession })
	disk.Empty()
	o.awaitSuccess("put /a 1")
}

func TestFollowKeepsOwnZnodes(t *testing.T) {
	t.Parallel()
	server := startEnsemble(t, 1).Members[0]
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1)}
	o.Start()
	o.awaitSuccess("put /own kept")
	o.restartWith("--follow-zookeeper", server.Peer)
	o.await("has data of its own", "status")
	o.awaitSuccess("put /later 1")
	o.want("kept", "get /own")
	if exists, _, err := connectZK(t, server.ZooKeeper).Exists("/later"); exists || err != nil {
		t.Errorf("the ZooKeeper has the write: %t, %v", exists, err)
	}
}

func TestFollowGoesOnAtAnotherLeader(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a old")
	o, link := trial{Cluster: harness.NewCluster(t, tools, 3), t: t}, cable{}
	for i, address := range []string{link.to(t, etcd.Client), etcd.Client, etcd.Client} {
		harness.Set(o.Members[i], "--follow-etcd", "http://"+address)
	}
	o.Start()
	o.awaitSuccess("member move-leader " + o.Members[0].Name)
	o.await("equal at", "follow status")
	defer link.cut()()
	runEtcdctl(t, etcd, "put a the-value")
	o.awaitSuccess("member move-leader " + o.Members[1].Name)
	o.await("the-value", "get key:a --stale")
}

func TestFollowEtcdOutageNeedsStale(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	o.awaitSuccess("put /a the-value")
	etcd.Kill()
	if answer := o.run("get /a --timeout 2s"); !answer.Failed() {
		t.Errorf("a linearizable read succeeds: %v", answer)
	}
	o.want("the-value", "get /a --stale")
}

func TestFollowEtcdRefusesConsulWrites(t *testing.T) {
	t.Parallel()
	consul := harness.FreeAddress(t)
	o := startTrial(t, 1, "--follow-etcd", startEtcdWith(t).Client, "--listen-consul", consul)
	wantWrites := func(want bool) {
		t.Helper()
		for _, path := range []string{"kv/a", "session/create"} {
			if status, body := sendURL(t, http.MethodPut, "http://"+consul+"/v1/"+path, "{}"); (status == http.StatusOK) != want {
				t.Errorf("%s gets %d %s; want success: %t", path, status, body, want)
			}
		}
	}
	wantWrites(false)
	o.await("belong to this cluster now", "follow finish")
	wantWrites(true)
}

// The alarm is raised, but the cutover fails, and the etcd cannot be opened again at once.
func TestFollowReportsBlockedEtcd(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	var isRaised, isHealed atomic.Bool
	address := etcdProxy{onAnswer: func(string) {}, refuse: func(method string, request []byte) bool {
		var alarm pb.AlarmRequest
		if !strings.HasSuffix(method, "/Alarm") || proto.Unmarshal(request, &alarm) != nil || isHealed.Load() {
			return false
		}
		return isRaised.Load() || isRaised.Swap(alarm.Action == pb.AlarmRequest_ACTIVATE)
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := startTrial(t, 1, "--follow-etcd", "http://"+address)
	o.want("okapi still tries to", "follow finish")
	awaitEtcdctl(t, etcd, "corrupt cluster", "put a 2")
	o.want("has not ended for the etcd: okapi cannot", "status")
	isHealed.Store(true)
	awaitEtcdctl(t, etcd, "OK", "put a the-value")
	o.await("the-value", "get key:a")
}

// A rollback with --servers needs only a majority, and disconnects the clients of okapi.
func TestWayBackToMajority(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	var peers []string
	for _, m := range ensemble.Members {
		peers = append(peers, m.Peer)
	}
	o := startTrial(t, 1, "--follow-zookeeper", strings.Join(peers, ","), "--listen-zookeeper-observers", observerPorts(t))
	o.await("belong to this cluster now", "follow finish")
	files := stopServers(t, ensemble)
	observeOkapi(t, files, serverLines(t, ensemble), o.run("follow back").Out)
	client := newMovedClient(t, 1, o.Members[0].ZooKeeper)
	succeed(t, errorOf(createAt(client.conn, "/later")))
	missing, others := ensemble.Members[0], ensemble.Members[1:]
	for _, m := range others {
		m.Start()
		m.WaitReady()
	}
	o.await("first move version-2", "follow undo --servers "+strings.Join(peers, ","))
	waittest.Until(t, "the client is disconnected", func() bool { return client.conn.State() != zk.StateHasSession })
	for _, m := range others {
		m.Signal(syscall.SIGTERM)
		_ = m.WaitEnd() // Java ends with a status that names the signal.
	}
	restoreFiles(t, files)
	succeed(t, os.Rename(missing.DataDir+"/version-2", t.TempDir()+"/version-2"))
	ensemble.Start()
	o.await("equal at", "follow status")
	for _, m := range ensemble.Members {
		succeed(t, errorOf(createAt(connectZK(t, m.ZooKeeper), "/later/"+m.Name)))
	}
}

// A standalone server keeps its logs apart. After the cutover, okapi starts without a source.
func TestFollowFilesWithLogDirectory(t *testing.T) {
	t.Parallel()
	server, logs := harness.NewZooKeeper(t, harness.RequireJars(t)), t.TempDir()
	harness.Configure(server, "dataLogDir="+logs)
	server.Start()
	server.WaitReady()
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1)}
	o.Start()
	o.restartWith("--follow-zookeeper", fmt.Sprintf("%s,%s,%s", server.DataDir, logs, server.ZooKeeper))
	o.await("equal at", "follow status")
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/last")))
	server.Signal(syscall.SIGTERM)
	_ = server.WaitEnd() // Java ends with a status that names the signal.
	o.await("belong to this cluster now", "follow finish")
	o.restartWith()
	o.awaitSuccess("put /own 1")
	o.want("last", "ls /")
	o.await("Healthy", "status")
}

// The resume that ends the trial for the etcd keeps a verdict about the ZooKeeper.
func TestFollowResumeForTrialKeepsOtherVerdict(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3)
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 3, "--follow-zookeeper", ensemble.Members[0].DataDir+".cfg", "--follow-etcd", startEtcdWith(t).Client)}
	removed := o.Members[2]
	removed.Join(append(harness.Identity(removed), "--follow-read-only")...)
	o.Start()
	o.await("equal at zxid", "follow status")
	removed.Terminate()
	o.await("no member has the id or name", "member remove --yes "+removed.Name) // An earlier call has removed it.
	o.await("compares the source", "follow resume zookeeper")
	other := someFollower(ensemble)
	other.Kill()
	stop := answerSrvr(t, other.ZooKeeper, "Zxid: 0x100000005\nMode: standalone")
	o.await("may lack writes", "follow status")
	stop()
	o.want("a removed member had --follow-read-only", "follow finish etcd")
	o.want("trial of a removed member has ended", "follow resume")
	o.await("belong to this cluster now", "follow finish etcd")
	o.want("has run standalone", "follow finish zookeeper")
}
