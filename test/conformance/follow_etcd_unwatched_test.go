package conformance

import (
	"os"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// A restored okapi does not watch the etcd that it has replaced, although its flags still name that etcd.
func TestFollowEtcdUnwatchedAfterRestore(t *testing.T) {
	t.Parallel()
	o, etcd := startEtcdTrial(t)
	o.await("belong to this cluster now", "follow finish")
	backup, m := t.TempDir()+"/backup", o.Members[0]
	o.awaitSuccess("snapshot save " + backup)
	o.Kill()
	succeed(t, os.RemoveAll(m.DataDir))
	if answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", backup}, harness.Identity(m)...)...); answer.Failed() {
		t.Fatal(answer)
	}
	o.requireUnwatched(etcd)
}

// --force-new-cluster ends the watching of a replaced etcd only if it removes members.
func TestFollowEtcdUnwatchedAfterForce(t *testing.T) {
	t.Parallel()
	force := func(t *testing.T, members int) (trial, *harness.Member) {
		etcd := startEtcdWith(t, "put a 1")
		o := startTrial(t, members, "--follow-etcd", etcd.Client)
		o.await("belong to this cluster now", "follow finish")
		survivor := o.Leader()
		runEtcdctl(t, survivor, "put b 1") // Its log now has the cutover as committed.
		o.Kill()
		survivor.Join("--force-new-cluster")
		return trial{Cluster: &harness.Cluster{Members: []*harness.Member{survivor}}, t: t}, etcd
	}
	t.Run("three members", func(t *testing.T) {
		o, etcd := force(t, 3)
		o.requireUnwatched(etcd)
	})
	t.Run("one member", func(t *testing.T) {
		o, etcd := force(t, 1)
		runEtcdctl(t, etcd, "alarm disarm", "put a 2")
		o.Members[0].Start()
		o.await("Clients write to the etcd", "status")
	})
}

// requireUnwatched writes at a replaced etcd, and starts the only member. That must send the etcd no read.
func (o trial) requireUnwatched(etcd *harness.Member) {
	t := o.t
	t.Helper()
	runEtcdctl(t, etcd, "alarm disarm", "put a 2")
	before := callsAt(t, etcd, "Range")
	o.Members[0].Start()
	o.await("follows no etcd", "follow status")
	o.await("has replaced no etcd", "follow undo etcd")
	console{t, o.Members[0], new(int)}.wantEtcd("a\n1", "get", "a")
	if now := callsAt(t, etcd, "Range"); now != before || now == 0 {
		t.Errorf("the etcd had %d reads before okapi started, and %d now", before, now)
	}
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
