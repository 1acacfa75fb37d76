package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// rehearse wants these texts from okapi follow check, and from a dry run.
func (o trial) rehearse(source string, texts ...string) {
	o.t.Helper()
	for _, text := range texts {
		o.await(text, "follow finish --dry-run")
		if answer := tools.RunOkapi(o.t, "follow", "check", source); !strings.Contains(answer.Out, text) {
			o.t.Errorf("okapi follow check: %v\nwant %q", answer, text)
		}
	}
}

func TestFollowRehearsalOfZooKeeper(t *testing.T) {
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	harness.Configure(server, "standaloneEnabled=false", "syncEnabled=false", "localSessionsEnabled=true",
		"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	ensemble.Start()
	conn, file := connectZK(t, server.ZooKeeper), server.DataDir+".cfg"
	o := startTrial(t, 1, "--follow-zookeeper", file)
	o.rehearse(file, "clients are connected to it: 1", fmt.Sprintf("(session %#x)", conn.SessionID()), "has local sessions", "syncEnabled=false")
	o.want("clients at the ZooKeeper itself: 1", "follow status")
	if answer := o.run("follow finish --dry-run"); strings.Contains(answer.Out, "SASL users") {
		t.Error(answer)
	}
	succeed(t, errorOf(conn.Create("/kafka", nil, 0, []zk.ACL{{Perms: zk.PermAll, Scheme: "sasl", ID: "kafka"}})))
	o.await("Some ACLs name SASL users", "follow finish --dry-run")
	const createIfNotExists = 0x10 // A ZooKeeper does not know this write of ClickHouse.
	if flags, _, err := connectZK(t, o.Members[0].ZooKeeper).Get("/keeper/feature_flags"); err != nil || flags[0]&createIfNotExists != 0 {
		t.Errorf("the flags for ClickHouse: %x, %v", flags, err)
	}
}

// ZooKeeper accepts a value that okapi's clients could not write again.
func TestFollowRehearsalOfLargeZnode(t *testing.T) {
	t.Parallel()
	server := startEnsemble(t, 1).Members[0]
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer, "--zookeeper-jute-maxbuffer", "64KiB")
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(conn.Create("/fits", make([]byte, 60<<10), 0, zk.WorldACL(zk.PermAll))))
	o.awaitSuccess("get /fits")
	if answer := o.run("follow finish --dry-run"); answer.Failed() || strings.Contains(answer.Out, "jute-maxbuffer") {
		t.Error(answer)
	}
	succeed(t, errorOf(conn.Create("/large", make([]byte, 70<<10), 0, zk.WorldACL(zk.PermAll))))
	o.await("set --zookeeper-jute-maxbuffer", "follow finish --dry-run")
}

// The server line has no port for clients, so their number is unknown, and not 0.
func TestFollowUnknownClientPort(t *testing.T) {
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	line, _, _ := strings.Cut(serverLines(t, ensemble), ";")
	_, port, _ := strings.Cut(server.ZooKeeper, ":")
	settings := []string{"tickTime=500", "initLimit=10", "syncLimit=5", "standaloneEnabled=false", "admin.enableServer=false", "4lw.commands.whitelist=*",
		"dataDir=" + server.DataDir, "clientPortAddress=127.0.0.1", "clientPort=" + port, line}
	succeed(t, os.WriteFile(server.DataDir+".cfg", []byte(strings.Join(settings, "\n")), 0o600))
	ensemble.Start()
	connectZK(t, server.ZooKeeper)
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	if status := o.run("follow status").Out; strings.Contains(status, "itself: 0") {
		t.Error(status)
	}
	o.want("still runs", "follow finish")
}

func TestFollowCheckTakesFlagsFromFile(t *testing.T) {
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	harness.Configure(ensemble.Members[0], "standaloneEnabled=false", "4lw.commands.whitelist=srvr,isro", "maxClientCnxns=77")
	ensemble.Start()
	if answer := tools.RunOkapi(t, "follow", "check", ensemble.Members[0].DataDir+".cfg"); !strings.Contains(answer.Out, "=77") {
		t.Error(answer)
	}
}

// The etcd of the tests has no v2 API, so a proxy answers for it.
func TestFollowRehearsalOfEtcd(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	if answer := o.run("follow finish --dry-run"); strings.Contains(answer.Out, "the etcd") || strings.Contains(answer.Out, "v2") {
		t.Errorf("an etcd without clients: %v", answer)
	}
	o.Terminate()
	var http2, both http.Protocols
	http2.SetUnencryptedHTTP2(true)
	both.SetUnencryptedHTTP2(true)
	both.SetHTTP1(true)
	grpc := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: etcd.Client})
	grpc.Transport = &http.Transport{Protocols: &http2}
	mux := http.NewServeMux()
	mux.Handle("POST /", grpc)
	mux.Handle("GET /metrics", apiOf(etcd))
	mux.HandleFunc("GET /v2/keys", func(http.ResponseWriter, *http.Request) {})
	proxy := httptest.NewUnstartedServer(mux)
	proxy.Config.Protocols = &both
	proxy.Start()
	t.Cleanup(proxy.Close)
	<-etcdClient(t, etcd).Watch(t.Context(), "a", clientv3.WithCreatedNotify())
	startTrial(t, 1, "--follow-etcd", proxy.URL).rehearse(proxy.URL, "watch streams at the etcd", "v2 API")
}

// While okapi copies again, status does not say equal, and nobody reads a part of the copy.
func TestFollowSecondCopyIsHidden(t *testing.T) {
	server := startEnsemble(t, 1, "-Dzookeeper.snapshotSizeFactor=-1").Members[0]
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(conn, "/a")))
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer, "--tree-prefix", "/zk")
	o.Terminate()
	const znodes = 3000
	for i := range znodes {
		succeed(t, errorOf(conn.Create(fmt.Sprint("/a/", i), make([]byte, 10_000), 0, zk.WorldACL(zk.PermAll))))
	}
	server.Signal(syscall.SIGSTOP)
	o.Members[0].Start()
	o.await("a", "ls /")
	here := etcdClient(t, o.Members...)
	stop := keepWriting(t, "", func(string) error {
		var it api.Item
		_ = json.Unmarshal(callAPI(apiOf(o.Members[0]), "GET", "item?stale=true&name=/a", "").Body.Bytes(), &it) // An error has no children.
		if it.Children%znodes != 0 {
			t.Errorf("a tool sees %d znodes", it.Children)
		}
		return nil
	})
	defer stop()
	defer keepWriting(t, "", func(string) error {
		r, err := here.Get(t.Context(), "/zk/a/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		if err == nil && r.Count%znodes != 0 {
			t.Errorf("an etcd client sees %d znodes", r.Count)
		}
		return nil
	})()
	backups := t.TempDir()
	stopSaving := keepWriting(t, backups+"/", func(file string) error {
		answer := callAPI(apiOf(o.Members[0]), "GET", "snapshot", "")
		if answer.Code != http.StatusOK {
			return errors.New(answer.Body.String())
		}
		return os.WriteFile(file, answer.Body.Bytes(), 0o600)
	})
	defer func() {
		for _, file := range stopSaving() {
			if answer := tools.RunOkapi(t, "stat", "/a", "--from", file); answer.Failed() {
				t.Errorf("a backup: %v", answer)
			}
		}
	}()
	waittest.Until(t, "a backup is saved", func() bool { files, _ := os.ReadDir(backups); return len(files) > 0 })
	server.Signal(syscall.SIGCONT)
	o.await("equal at", "follow status")
	o.want(fmt.Sprint(znodes-1), "ls /a")
	// Change 2000 is in the middle of the copy.
	o.want(fmt.Sprint(znodes, " removed"), "restore -r /a --before 2000 --dry-run")
}

func TestFollowRehearsalNamesCompaction(t *testing.T) {
	const flag = "--auto-compaction-retention"
	o, etcd := startEtcdTrial(t)
	before := o.run("follow finish --dry-run")
	runEtcdctl(t, etcd, "compact 2")
	o.await(flag, "follow finish --dry-run")
	o.restartWith(flag, "1h")
	o.await("equal at", "follow status")
	if after := o.run("follow finish --dry-run"); after.Failed() || strings.Contains(before.Out+after.Out, flag) {
		t.Errorf("before the compaction: %v\nwith the flag: %v", before, after)
	}
}

// On a terminal, finish shows the risks, and changes nothing before the answer.
func TestFollowFinishAsks(t *testing.T) {
	etcd := startEtcdWith(t)
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	output := atTerminal(t, o.args("follow finish"), func() { runEtcdctl(t, etcd, "put a meanwhile") }, func(*os.Process) {})
	if before, after, _ := strings.Cut(output, "[y/N]"); !strings.Contains(before, "makes no backups") || !strings.Contains(after, "belong to this cluster now") {
		t.Error(output)
	}
	o.want("meanwhile", "get key:a")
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
