package conformance

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// okapi requires logins whenever the etcd does, also after a time without them in which no user has changed.
func TestFollowEtcdAuthEnableAfterDisable(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	o := followWithLogins(t, 1, etcd)
	at := o.Members[0]
	okapi := console{t, at, new(int)}
	runEtcdctl(t, etcd, asRoot+"auth disable")
	awaitEtcdctl(t, at, "OK", "put a open")
	runEtcdctl(t, etcd, "auth enable")
	okapi.etcdFails("", "put", "a", "stranger")
	awaitEtcdctl(t, at, "user name is empty", "get a --consistency s")
	console{t, etcd, new(int)}.wantEtcd("a\nopen", strings.Fields(asRoot+"get a")...)
	o.await("belong to this cluster now", "follow finish")
	okapi.etcdFails("user name is empty", "get", "a")
}

// The first copy is the only snapshot, although roles change while okapi watches, and okapi restarts.
func TestFollowEtcdRolesNeedNoSnapshot(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	o := startTrial(t, 1, "--follow-etcd", "http://"+etcd.Client)
	addRole := func(name string) {
		runEtcdctl(t, etcd, "role add "+name)
		awaitEtcdctl(t, o.Members[0], name, "role list")
	}
	addRole("readers")
	addRole("writers")
	o.Terminate()
	o.Start()
	addRole("admins")
	if got := strings.Count(harness.Log(etcd), `"sending database snapshot to client"`); got != 1 {
		t.Errorf("the etcd has sent %d snapshots, want 1", got)
	}
}

// The check and the cutover both say that the v2 data of a real etcd stay behind.
func TestMoveFromOldEtcdWarnsOfV2(t *testing.T) {
	t.Parallel()
	etcd := harness.NewEtcd(t, tools, "--enable-v2")
	etcd.Program = harness.RequireCondaProgram(t, "etcd", "3.4.16", "etcd")
	etcd.Start()
	etcd.WaitReady()
	url := "http://" + etcd.Client
	if status, body := sendURL(t, http.MethodPut, url+"/v2/keys/a?value=1", ""); status != http.StatusCreated {
		t.Fatalf("a v2 write at the etcd: %d %s", status, body)
	}
	const warning = "v2 API"
	if answer := tools.RunOkapi(t, "follow", "check", url); !strings.Contains(answer.Out, warning) {
		t.Errorf("okapi follow check: %v\nwant %q", answer, warning)
	}
	startTrial(t, 1, "--follow-etcd", url, "--enable-v2").want(warning, "follow finish")
}

// The command does not wait until the restarted member is healthy, so it can arrive before okapi watches the etcd.
func TestFollowEtcdFinishDuringStart(t *testing.T) {
	t.Parallel()
	o := startTrial(t, 1, "--follow-etcd", "http://"+startEtcdWith(t, "put a 1").Client)
	o.Terminate()
	o.Members[0].Start()
	o.await("belong to this cluster now", "follow finish etcd")
	o.want("has replaced", "follow status")
	runEtcdctl(t, o.Members[0], "put a 2")
}

// The network between okapi and the ZooKeeper falls silent. A holder at okapi is disconnected before its lock is free.
func TestFollowCutOffHolderIsToldFirst(t *testing.T) {
	server, link := startEnsemble(t, 1).Members[0], cable{}
	o := startTrial(t, 1, "--follow-zookeeper", link.to(t, server.Peer))
	var holds atomic.Bool
	told := make(chan struct{})
	holder, _, err := zk.Connect([]string{o.Members[0].ZooKeeper}, 12*time.Second, zk.WithLogger(quiet{}), zk.WithEventCallback(func(e zk.Event) {
		if e.State == zk.StateDisconnected && holds.Swap(false) {
			close(told)
		}
	}))
	succeed(t, err)
	defer holder.Close()
	succeed(t, errorOf(holder.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	holds.Store(true)
	rival := connectZK(t, server.ZooKeeper)
	_, _, released, err := rival.GetW("/lock")
	succeed(t, err)
	defer link.cut()()
	select {
	case <-told:
	case e := <-released:
		t.Fatalf("the holder is still connected at %v", e)
	}
	waittest.Eventually(t, "the rival takes the lock", func() string { return message(errorOf(createAt(rival, "/lock"))) })
	if holder.State() == zk.StateHasSession {
		t.Error("the holder has its session again, beside the new one")
	}
}

// After an election, a client of okapi goes on about as soon as one of the ZooKeeper. Short sessions depend on that.
func TestFollowServesClientsAfterElection(t *testing.T) {
	ensemble := startEnsemble(t, 3)
	leader := ensemble.Leader()
	others := ensemble.Others(leader)
	o := startTrial(t, 1, "--follow-zookeeper", strings.Join([]string{leader.Peer, others[0].Peer, others[1].Peer}, ","))
	here, there := connectSteered(t, o.Members[0].ZooKeeper, "/here", time.Minute), connectSteered(t, others[0].ZooKeeper, "/a", time.Minute)
	session := here.SessionID()
	dials := here.dials.Load()
	others[1].Signal(syscall.SIGSTOP) // The election lasts until okapi has looked for a leader in vain.
	leader.Kill()
	waittest.Until(t, "okapi has turned the client away", func() bool { return here.dials.Load() > dials+1 })
	others[1].Signal(syscall.SIGCONT)
	there.write(t)
	elected := time.Now()
	here.write(t)
	effort.AtMost(t, "the return of okapi's client", time.Since(elected), 2*time.Second)
	if _, stat, err := there.Get("/here"); err != nil || stat.EphemeralOwner != session || here.SessionID() != session {
		t.Errorf("the session %#x is %#x now, and its znode is %+v, %v", session, here.SessionID(), stat, err)
	}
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

// okapi sees the clean end of the only server that its flag names. Servers that have joined later go on, and then stop.
func TestFollowFinishAfterAddedServerHasLed(t *testing.T) {
	ensemble := startEnsemble(t, 3, "-Dzookeeper.skipACL=yes")
	first, added := ensemble.Members[0], &harness.Cluster{Members: ensemble.Members[1:]}
	reconfigure := func(joining []string, leaving ...string) {
		conn := connectZK(t, first.ZooKeeper)
		defer conn.Close()
		waittest.Eventually(t, "the servers change", func() string { return message(errorOf(conn.IncrementalReconfig(joining, leaving, -1))) })
	}
	lines := strings.Fields(serverLines(t, ensemble))[1:]
	reconfigure(nil, "2", "3")
	o := startTrial(t, 1, "--follow-zookeeper", first.Peer)
	reconfigure(lines)
	o.awaitSuccess("put /a old")
	stop := func(m *harness.Member) {
		m.Signal(syscall.SIGTERM)
		_ = m.WaitEnd() // Java ends with a status that names the signal.
	}
	stop(first)
	connectSteered(t, added.Members[0].ZooKeeper, "", time.Minute).write(t)
	o.await("late", "get /a --stale")
	servers := slices.Clone(added.Members)
	if servers[0].Mode() == "leader" {
		slices.Reverse(servers)
	}
	stop(servers[0])
	stop(servers[1])
	if answer := o.run("follow finish"); !answer.Failed() { // okapi refuses if it has not verified the new connection yet.
		o.want("late", "get /a")
	} else if !strings.Contains(answer.Messages, "changes may be missing") {
		t.Errorf("okapi follow finish: %v\nwant a cutover, or a refusal because of missing changes", answer)
	}
}

// Only the setting clientPort of the zoo.cfg says where the clients are. okapi must not say that there are none.
func TestFollowClientPortOnlyInFile(t *testing.T) {
	t.Parallel()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	line, _, _ := strings.Cut(serverLines(t, ensemble), ";")
	_, port, _ := strings.Cut(server.ZooKeeper, ":")
	file := server.DataDir + ".cfg"
	succeed(t, os.WriteFile(file, fmt.Appendf(nil, "dataDir=%s\nclientPort=%s\n%s\n", server.DataDir, port, line), 0o600))
	harness.Configure(server, "tickTime=2000", "initLimit=10", "syncLimit=5", "standaloneEnabled=false", "admin.enableServer=false",
		"4lw.commands.whitelist=*", "clientPortAddress=127.0.0.1")
	ensemble.Start()
	succeed(t, errorOf(connectZK(t, server.ZooKeeper).Sync("/")))
	if answer := startTrial(t, 1, "--follow-zookeeper", file).run("follow status"); answer.Failed() || strings.Contains(answer.Out, "itself: 0") {
		t.Errorf("okapi follow status: %v\nwant one client, or no number", answer)
	}
}
