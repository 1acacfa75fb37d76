package conformance

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// A rollback copies no znodes, from before the cutover or after it. okapi keeps them.
func TestWayBackToEtcdCopiesNoZnodes(t *testing.T) {
	t.Parallel()
	o, etcd := startEtcdTrial(t)
	runEtcdctl(t, o.Members[0], "put /zk/before 1")
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "put /zk/after 2", "put b 3")
	o.await("The etcd has all keys", "follow undo")
	console{t, etcd, new(int)}.wantEtcd("a\n1\nb\n3", "get", "", "--prefix")
	o.await("equal at", "follow status")
	o.want("1", "get /before")
	o.want("2", "get /after")
}

// A key name counts three times against the etcd's request limit, and a value once.
func TestWayBackCountsKeyNameThreeTimes(t *testing.T) {
	t.Parallel()
	o, etcd := startEtcdTrial(t, "--max-request-bytes", "50000")
	key := strings.Repeat("k", 15_000)
	runEtcdctl(t, etcd, "put "+key+" 1") // Only an existing key needs all three.
	o.await("belong to this cluster now", "follow finish")
	fits := strings.Repeat("v", 4_800)
	runEtcdctl(t, o.Members[0], "put "+key+" "+fits)
	o.await("The etcd has all keys", "follow undo")
	console{t, etcd, new(int)}.wantEtcd(fits, "get", key, "--print-value-only")

	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "put "+key+" "+strings.Repeat("v", 5_001))
	o.await("raise --max-request-bytes", "follow undo")
}

// A compaction hides the revision of a deletion. So the rollback may send it together with another change.
func TestWayBackCountsDeletedNamesAfterCompaction(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{"get a": "The etcd has all keys", "compact 5": "raise --max-request-bytes"} {
		t.Run(lines, func(t *testing.T) {
			t.Parallel()
			o, etcd := startEtcdTrial(t, "--max-request-bytes", "50000")
			key := strings.Repeat("k", 15_000)
			runEtcdctl(t, etcd, "put "+key+" 1")
			o.await("belong to this cluster now, at revision 3.", "follow finish")
			runEtcdctl(t, o.Members[0], "put a "+strings.Repeat("v", 40_000), "del "+key, lines)
			o.want(want, "follow undo")
		})
	}
}

// A rollback stalls until the etcd has deleted the key of a lease. It fails, and okapi keeps the key.
func TestWayBackStallsForWholeTTL(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	there, release := etcdClient(t, etcd), make(chan struct{})
	var isUndoing, isStalled atomic.Bool
	address := etcdProxy{onAnswer: func(string) {}, refuse: func(method string, _ []byte) bool {
		if method == txnMethod && isUndoing.Load() { // The alarm is off, so the etcd can revoke leases.
			isStalled.Store(true)
		}
		if isStalled.Load() {
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
		return false
	}}.start(t, there.ActiveConnection())
	o := startTrial(t, 1, "--follow-etcd", address)
	here := etcdClient(t, o.Members...)
	lease, err := here.Grant(t.Context(), 15)
	succeed(t, err)
	succeed(t, errorOf(here.Put(t.Context(), "lock", "held", clientv3.WithLease(lease.ID))), errorOf(here.KeepAlive(t.Context(), lease.ID)))
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], "put a 1")

	isUndoing.Store(true)
	var undo sync.WaitGroup
	undo.Go(func() {
		if answer := o.run("follow undo"); !answer.Failed() {
			t.Errorf("the rollback: %v\nwant a failure", answer)
		}
	})
	waittest.Until(t, "the etcd has deleted the key", func() bool {
		got, err := there.Get(t.Context(), "lock")
		return err == nil && got.Count == 0 && isStalled.Load()
	})
	close(release)
	undo.Wait()
	o.await("etcdutl snapshot restore", "follow undo")
	o.want("held", "get key:lock")
	runEtcdctl(t, o.Members[0], "put a 2")
}
