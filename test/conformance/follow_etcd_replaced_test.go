package conformance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// A replaced etcd is used again. okapi does not keep the locks of its dead clients alive.
func TestFollowEtcdUsedAgain(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, etcd, "alarm disarm")
	client := etcdClient(t, etcd)
	lease, err := client.Grant(t.Context(), 6)
	succeed(t, err)
	succeed(t, errorOf(client.Put(t.Context(), "lock", "", clientv3.WithLease(lease.ID))))
	awaitEtcdctl(t, etcd, "already expired", fmt.Sprintf("lease timetolive %x", lease.ID))
}

// A replaced etcd starts without its data, and so without the alarm.
func TestFollowEtcdReportsEmptyReplacedEtcd(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1", "put a 2")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	o.await("belong to this cluster now", "follow finish")
	etcd.Kill()
	succeed(t, os.RemoveAll(etcd.DataDir))
	etcd.Start()
	o.await("okapi does not get what clients write there", "status")
	etcd.Kill()
	o.await("Healthy", "status")
}

const someMemberID = 0x8e9e05c52164694d

// The etcd raises an alarm for a damaged server after the cutover. A rollback must not end that one.
func TestWayBackToDamagedEtcd(t *testing.T) {
	t.Parallel()
	o, etcd := startEtcdTrial(t)
	o.await("belong to this cluster now", "follow finish")
	maintenance := pb.NewMaintenanceClient(etcdClient(t, etcd).ActiveConnection())
	for _, id := range []uint64{someMemberID, 0} { // 0 stands for an unknown member.
		alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT, MemberID: id}
		succeed(t, errorOf(maintenance.Alarm(t.Context(), alarm)))
		o.want("or it is damaged", "follow undo")
		alarm.Action = pb.AlarmRequest_DEACTIVATE
		succeed(t, errorOf(maintenance.Alarm(t.Context(), alarm)))
	}
	o.await("The etcd has all keys", "follow undo")
}

// One of two followers replaces the etcd. Until the alarm ends, the other confirms neither its old keys nor its locks.
func TestFollowEtcdReplacedByOther(t *testing.T) {
	t.Parallel()
	for name, standsStill := range map[string]bool{"watching": false, "standing still": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replaceBesideFollower(t, standsStill)
		})
	}
}

func replaceBesideFollower(t *testing.T, standsStill bool) {
	first, etcd := startEtcdTrial(t)
	second := startTrial(t, 1, "--follow-etcd", "http://"+etcd.Client, "--max-leases", "1")
	client := etcdClient(t, second.Members...)
	lease, err := client.Grant(t.Context(), 600)
	succeed(t, err)
	if standsStill {
		runEtcdctl(t, etcd, "lease grant 600")
		second.await("too many leases", "follow status")
	}
	request := func() (read, renewal error) {
		within := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			t.Cleanup(cancel)
			return ctx
		}
		return errorOf(client.Get(within(), "a")), errorOf(client.KeepAliveOnce(within(), lease.ID))
	}
	first.await("belong to this cluster now", "follow finish")
	waittest.Until(t, "reads and renewals fail", func() bool { read, renewal := request(); return read != nil && renewal != nil })
	runEtcdctl(t, etcd, "alarm disarm")
	waittest.Eventually(t, "they succeed again", func() string { return message(errors.Join(request())) })
}

// All members die during a rollback, and one goes on alone. It cannot know whether the others have completed the
// rollback. So it leaves the etcd open, and says so.
func TestWayBackEndsAfterForce(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	there := etcdClient(t, etcd)
	address, txns := recordTxns(t, there.ActiveConnection())
	o := startTrial(t, 3, "--follow-etcd", "http://"+address)
	o.await("belong to this cluster now", "follow finish")
	write := putAt(t, etcdClient(t, o.Members...))
	for i := range 3 * cap(txns) { // The proxy blocks when txns is full.
		succeed(t, write(fmt.Sprint("k", i)))
	}
	survivor := o.Leader()
	var undo sync.WaitGroup
	undo.Go(func() { o.run("follow undo") })
	waittest.Until(t, "the rollback is under way", func() bool { return len(txns) == cap(txns) })
	o.Kill()
	undo.Wait()
	if answer := tools.RunOkapi(t, "snapshot", "restore", survivor.DataDir, "--data-dir", t.TempDir()+"/new"); !strings.Contains(answer.String(), "from a rollback") {
		t.Errorf("a restore: %v", answer)
	}
	survivor.Join("--force-new-cluster")
	survivor.Start()
	alone := trial{Cluster: &harness.Cluster{Members: []*harness.Member{survivor}}, t: t}
	alone.await("Clients write to the etcd", "status")
	alone.await("may be old values from a failed rollback", "follow undo")
	alone.awaitSuccess("put key:later 1")
	succeed(t, errorOf(there.Put(t.Context(), "a", "2")))
}

// An earlier release has used a server's id for its alarm. The first rollback fails before it has ended that one.
func TestWayBackEndsOldAlarmAtSecondTry(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	there := etcdClient(t, etcd).ActiveConnection()
	var refuses atomic.Bool
	address := etcdProxy{onAnswer: func(string) {}, refuse: func(method string, request []byte) bool {
		var alarm pb.AlarmRequest
		isAlarm := strings.HasSuffix(method, "/Alarm") && proto.Unmarshal(request, &alarm) == nil
		return isAlarm && alarm.Action == pb.AlarmRequest_DEACTIVATE && refuses.Load()
	}}.start(t, there)
	o := startTrial(t, 1, "--follow-etcd", "http://"+address)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, etcd, "alarm disarm")
	old := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT, MemberID: someMemberID}
	succeed(t, errorOf(pb.NewMaintenanceClient(there).Alarm(t.Context(), old)))
	refuses.Store(true)
	o.await("let the etcd take writes", "follow undo")
	refuses.Store(false)
	o.await("The etcd has all keys", "follow undo")
	runEtcdctl(t, etcd, "put a 2")
}

// A member is paused during a rollback. A linearizable read that waits in its socket must not miss a write at the etcd.
func TestFollowEtcdReadAtMemberThatMissedUndo(t *testing.T) {
	etcd := startEtcdWith(t, "put a old")
	o, direct := startTrial(t, 3, "--follow-etcd", etcd.Client), etcdClient(t, etcd)
	o.await("belong to this cluster now", "follow finish")
	paused := o.Others(o.Leader())[0]
	conn, err := net.Dial("tcp", paused.Client)
	succeed(t, err)
	defer conn.Close()
	read := func(sent func()) string {
		request, err := http.NewRequest(http.MethodPost, "http://"+paused.Client+"/v3/kv/range", strings.NewReader(`{"key":"YQ=="}`))
		succeed(t, err, request.Write(conn))
		sent()
		response, err := http.ReadResponse(bufio.NewReader(conn), request)
		succeed(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		succeed(t, err)
		return string(body)
	}
	const old = `"b2xk"`
	before := read(func() {})
	paused.Signal(syscall.SIGSTOP)
	if answer := (trial{Cluster: &harness.Cluster{Members: o.Others(paused)}, t: t}).run("follow undo"); answer.Failed() {
		t.Error(answer)
	}
	succeed(t, errorOf(direct.Put(t.Context(), "a", "new")))
	if after := read(func() { paused.Signal(syscall.SIGCONT) }); !strings.Contains(before, old) || strings.Contains(after, old) {
		t.Errorf("the reads return %s and %s", before, after)
	}
}

// A member returns with data from before its last cutover. It does not know the alarm of that one, and must report it.
func TestFollowEtcdReportsLaterOwnAlarm(t *testing.T) {
	t.Parallel()
	o, _ := startEtcdTrial(t)
	o.want("belong to this cluster now", "follow finish")
	o.want("The etcd has all keys", "follow undo")
	o.Terminate()
	directory, older := o.Members[0].DataDir, t.TempDir()+"/older"
	succeed(t, os.CopyFS(older, os.DirFS(directory)))
	o.Start()
	o.await("belong to this cluster now", "follow finish")
	o.Terminate()
	succeed(t, os.RemoveAll(directory), os.CopyFS(directory, os.DirFS(older)))
	o.Members[0].Start()
	o.await("the etcd takes no writes", "status")
}
