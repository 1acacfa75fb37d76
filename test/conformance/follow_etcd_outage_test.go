package conformance

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// nextResponse waits for a response of a watch.
func nextResponse(t *testing.T, watch clientv3.WatchChan) (r clientv3.WatchResponse) {
	t.Helper()
	waittest.Until(t, "the watch responds", func() bool {
		select {
		case r = <-watch:
			return true
		default:
			return false
		}
	})
	return r
}

// Without its etcd, each member ends the watches that require a leader. Other watches continue.
func TestFollowEtcdEndsStalledWatches(t *testing.T) {
	etcd := startEtcdWith(t)
	o := startTrial(t, 3, "--follow-etcd", etcd.Client)
	client, needsLeader := etcdClient(t, o.Others(o.Leader())[0]), clientv3.WithRequireLeader(t.Context())
	strict, patient := client.Watch(needsLeader, "a"), client.Watch(t.Context(), "a")
	etcd.Kill()
	if r := nextResponse(t, strict); !errors.Is(r.Err(), rpctypes.ErrNoLeader) {
		t.Fatalf("the watch has ended with %v", r.Err())
	}
	etcd.Start()
	o.await("equal at", "follow status")
	awaitPolls := func() {
		polls := callsAt(t, etcd, "LeaseLeases")
		waittest.Until(t, "okapi has listed the leases again", func() bool { return callsAt(t, etcd, "LeaseLeases") > polls })
	}
	awaitPolls()
	strict = client.Watch(needsLeader, "a")
	awaitPolls()
	runEtcdctl(t, etcd, "put a 1")
	for _, watch := range []clientv3.WatchChan{strict, patient} {
		if r := nextResponse(t, watch); len(r.Events) != 1 {
			t.Errorf("got %v, %v", r.Events, r.Err())
		}
	}
}

// A renewal turns to another server if the first one falls silent.
func TestFollowEtcdRenewsBesideSilentServer(t *testing.T) {
	renewAtSilentServer(t, func(silent *harness.Member) { t.Cleanup(func() { silent.Signal(syscall.SIGCONT) }) })
}

// So it does if that server dies with the request.
func TestFollowEtcdRepeatsLostRenewal(t *testing.T) {
	renewAtSilentServer(t, func(silent *harness.Member) {
		wait.Sleep(t.Context(), 300*time.Millisecond) // okapi sends the renewal. A stopped server cannot report that.
		silent.Kill()
	})
}

func renewAtSilentServer(t *testing.T, meanwhile func(silent *harness.Member)) {
	etcds, _ := newEtcds(t)
	leader := etcdLeader(t, etcds)
	silent := (&harness.Cluster{Members: etcds}).Others(leader)[0]
	o := startTrial(t, 1, "--follow-etcd", silent.Client+","+leader.Client)
	client := etcdClient(t, o.Members[0])
	lease, err := client.Grant(t.Context(), 600)
	succeed(t, err)
	stream, err := clientv3.RetryLeaseClient(client).LeaseKeepAlive(t.Context()) // KeepAliveOnce would hide a failure.
	succeed(t, err)
	silent.Signal(syscall.SIGSTOP)
	succeed(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease.ID)}))
	meanwhile(silent)
	if r, err := stream.Recv(); r.GetTTL() != 600 {
		t.Errorf("got %v, %v", r, err)
	}
}

// If the first server is only slow, a renewal waits for its answer.
func TestFollowEtcdWaitsForSlowRenewal(t *testing.T) {
	etcd := startEtcdWith(t)
	address := etcdProxy{onAnswer: func(method string) {
		if method == pb.Lease_LeaseKeepAlive_FullMethodName {
			wait.Sleep(t.Context(), 1500*time.Millisecond)
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	client := etcdClient(t, startTrial(t, 1, "--follow-etcd", address+","+harness.FreeAddress(t)).Members[0])
	lease, err := client.Grant(t.Context(), 600)
	succeed(t, err)
	succeed(t, errorOf(client.KeepAliveOnce(t.Context(), lease.ID)))
	if n := callsAt(t, etcd, "LeaseKeepAlive"); n != 1 {
		t.Errorf("the etcd has got %d renewals", n)
	}
}

// killDuringUndo calls meanwhile when a rollback has sent the first of three revisions, and then restarts okapi.
func killDuringUndo(t *testing.T, meanwhile func(at, etcd *harness.Member)) (trial, *harness.Member) {
	etcd := startEtcdWith(t)
	sent, release := make(chan struct{}), make(chan struct{})
	hold := sync.OnceFunc(func() {
		close(sent)
		select {
		case <-release:
		case <-t.Context().Done():
		}
	})
	var isUndoing atomic.Bool
	address := etcdProxy{onAnswer: func(method string) {
		if method == txnMethod && isUndoing.Load() {
			hold()
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := startTrial(t, 1, "--follow-etcd", address)
	o.await("belong to this cluster now", "follow finish")
	at := o.Members[0]
	runEtcdctl(t, at, "put a 1", "del a", "put b kept")
	isUndoing.Store(true)
	var undo sync.WaitGroup
	undo.Go(func() { o.run("follow undo") })
	waittest.Until(t, "the etcd has the first change", func() bool { return wait.IsClosed(sent) })
	meanwhile(at, etcd)
	at.Kill()
	close(release)
	at.Start()
	undo.Wait()
	return o, etcd
}

// Only writes from the time of a failed rollback may be those of okapi. A later attempt does not erase that doubt.
func TestFollowEtcdDoubtsWritesOfFailedUndo(t *testing.T) {
	const doubt = "Writes up to revision 3 may be old values"
	o, _ := killDuringUndo(t, func(_, etcd *harness.Member) { runEtcdctl(t, etcd, "put foreign 1") })
	o.await(doubt, "follow undo")
	o.await(doubt, "follow status")

	o, etcd := killDuringUndo(t, func(_, _ *harness.Member) {})
	o.await("has replaced", "follow status")
	runEtcdctl(t, etcd, "alarm disarm", "put foreign 1")
	o.await("clients have written", "follow status")
	if answer := o.run("follow status"); strings.Contains(answer.Out, "old values") {
		t.Error(answer)
	}
}

// A rollback keeps the history that it sends. So the next leader does not take its writes for those of a client.
func TestFollowEtcdCompactionDuringUndo(t *testing.T) {
	o, etcd := killDuringUndo(t, func(at, _ *harness.Member) {
		if _, err := etcdClient(t, at).Compact(t.Context(), 4); err == nil || !strings.Contains(err.Error(), "a rollback needs the history") {
			t.Fatalf("the compaction returns %v", err)
		}
	})
	o.await("has replaced", "follow status")
	runEtcdctl(t, o.Members[0], "compact 4")
	waittest.Until(t, "a second rollback succeeds", func() bool { return !o.run("follow undo").Failed() })
	awaitEtcdctl(t, etcd, "kept", "get b")
}

// A restore of a follower's backup warns that the new cluster does not follow. After the cutover it does not warn.
func TestFollowEtcdRestoreWarns(t *testing.T) {
	o := startTrial(t, 1, "--follow-etcd", startEtcdWith(t, "put a 1").Client)
	for _, want := range []bool{true, false} {
		dir := t.TempDir()
		o.run("snapshot save " + dir + "/backup")
		answer := tools.RunOkapi(t, "snapshot", "restore", dir+"/backup", "--data-dir", dir+"/data")
		if answer.Failed() || strings.Contains(answer.Out+answer.Messages, "does not follow") != want {
			t.Errorf("%v\nwant a warning: %v", answer, want)
		}
		o.run("follow finish")
	}
}

// Without the etcd, okapi cannot renew a lock, so the command that holds it must end.
func TestFollowEtcdEndsLockedCommand(t *testing.T) {
	etcd := startEtcdWith(t)
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	const script = `trap 'echo terminated; exit' TERM; echo holding; while :; do sleep 0.1; done`
	lock := exec.CommandContext(t.Context(), tools.Okapi, append(o.args("lock key:l"), "--", "sh", "-c", script)...)
	output, err := os.Create(t.TempDir() + "/output")
	lock.Stdout = output
	succeed(t, err, lock.Start(), output.Close())
	await := func(text string) {
		waittest.Until(t, "the command is "+text, func() bool { got, _ := os.ReadFile(output.Name()); return strings.Contains(string(got), text) })
	}
	await("holding")
	etcd.Kill()
	await("terminated")
	if lock.Wait() == nil {
		t.Error("okapi lock has succeeded")
	}
}

func TestFollowEtcdReportsNoSpace(t *testing.T) {
	o, etcd := startEtcdTrial(t, "--quota-backend-bytes", "100000")
	console{t, o.Members[0], new(int)}.etcdFails("database space exceeded", "put", "a", strings.Repeat("x", 100_000))
	o.await("The followed etcd has reached its quota", "status")
	o.want("NOSPACE", "follow finish --dry-run")
	runEtcdctl(t, etcd, "alarm disarm")
	o.await("Healthy", "status")
}

// Changes come faster than okapi can copy them. It still applies one each second.
func TestFollowEtcdReportsBacklog(t *testing.T) {
	t.Run("in the spool", func(t *testing.T) { requireBacklogWarning(t, pb.Lease_LeaseTimeToLive_FullMethodName) })
	t.Run("at the etcd", func(t *testing.T) { requireBacklogWarning(t, pb.Watch_Watch_FullMethodName) })
}

func requireBacklogWarning(t *testing.T, slowMethod string) {
	there := etcdClient(t, startEtcdWith(t))
	var isSlow atomic.Bool
	o := startTrial(t, 1, "--follow-etcd", etcdProxy{onAnswer: func(method string) {
		if method == slowMethod && isSlow.Load() {
			wait.Sleep(t.Context(), time.Second)
		}
	}}.start(t, there.ActiveConnection()))
	isSlow.Store(true)
	stop := keepWriting(t, "", func(key string) error {
		wait.Sleep(t.Context(), 250*time.Millisecond)
		lease, err := there.Grant(t.Context(), 600)
		if err != nil {
			return err
		}
		return errorOf(there.Put(t.Context(), key, "", clientv3.WithLease(lease.ID)))
	})
	o.await("okapi may lack changes", "status")
	stop()
	isSlow.Store(false)
	o.await("Healthy", "status")
}

// The alert needs a lag even if the copy has never caught up on this connection.
func TestFollowEtcdReportsLagAfterRestart(t *testing.T) {
	etcd := startEtcdWith(t, "put a 1")
	var isStuck atomic.Bool
	o := startTrial(t, 1, "--follow-etcd", etcdProxy{onAnswer: func(method string) {
		if method == pb.Watch_Watch_FullMethodName && isStuck.Load() {
			<-t.Context().Done()
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection()))
	o.Terminate()
	isStuck.Store(true)
	runEtcdctl(t, etcd, "put a 2")
	o.Members[0].Start()
	lag := regexp.MustCompile(`\nokapi_follow_lag_seconds [1-9]`)
	waittest.Until(t, "the lag exceeds a second", func() bool { metrics, _ := harness.Metrics(o.Members[0]); return lag.MatchString(metrics) })
}

// A read goes to the next server if the first one dies. clientv3 would hide a failure.
func TestFollowEtcdRepeatsLostRead(t *testing.T) {
	t.Run("key", func(t *testing.T) { readAtDyingServer(t, "/v3/kv/range", `{"key":"YQ=="}`) })
	t.Run("lease", func(t *testing.T) { readAtDyingServer(t, "/v3/lease/timetolive", `{"ID":1}`) })
}

func readAtDyingServer(t *testing.T, path, request string) {
	etcds, _ := newEtcds(t)
	leader := etcdLeader(t, etcds)
	dying := (&harness.Cluster{Members: etcds}).Others(leader)[0]
	at := startTrial(t, 1, "--follow-etcd", dying.Client+","+leader.Client).Members[0]
	runEtcdctl(t, at, "put a 1")
	dying.Signal(syscall.SIGSTOP)
	defer harness.KillIn(dying, 300*time.Millisecond)()
	if status, body := sendURL(t, http.MethodPost, "http://"+at.Client+path, request); status != http.StatusOK {
		t.Errorf("got %d %s", status, body)
	}
}
