package conformance

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// followedEtcd is what okapi follow status says of an etcd.
type followedEtcd struct {
	Etcd struct {
		Phase, Server string
		Revision      int64
		Missing       int64
	}
}

// waitFollowsEtcd waits until a member follows an etcd and has everything.
func waitFollowsEtcd(t *testing.T, at *harness.Member) {
	t.Helper()
	waittest.Eventually(t, "okapi follows the etcd", func() string {
		var now followedEtcd
		answer := tools.RunOkapi(t, "follow", "status", "--json", "--endpoints", at.Client)
		if err := json.Unmarshal([]byte(answer.Out), &now); err != nil || now.Etcd.Phase != "following" || now.Etcd.Server == "" || now.Etcd.Missing > 0 {
			return answer.String()
		}
		return ""
	})
}

// writeAllKinds makes n changes of every kind that etcd's API has. znodes is below a prefix that only okapi has.
func writeAllKinds(t *testing.T, c *clientv3.Client, n int, znodes string) {
	t.Helper()
	ctx, r := t.Context(), rand.New(rand.NewPCG(uint64(n), 1))
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var leases []clientv3.LeaseID
	for i := range n {
		key, value := fmt.Sprintf("k/%02d", r.IntN(40)), fmt.Sprint("value ", i)
		switch r.IntN(10) {
		case 0:
			must(c.Delete(ctx, key))
		case 1:
			must(c.Delete(ctx, key, clientv3.WithRange(fmt.Sprintf("k/%02d", r.IntN(40)))))
		case 2:
			lease, err := c.Grant(ctx, 300)
			must(lease, err)
			must(c.Put(ctx, key, value, clientv3.WithLease(lease.ID)))
			leases = append(leases, lease.ID)
		case 3:
			if len(leases) > 0 {
				must(c.Revoke(ctx, leases[0]))
				leases = leases[1:]
			}
		case 4: // The key is put and deleted in one revision. okapi does not know the position of k/other later, if that is not 0.
			must(c.Txn(ctx).Then(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("k/other", value), clientv3.OpPut(key, value)}, nil), clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete(key)}, nil)).Commit())
		case 5:
			if znodes != "" {
				must(c.Put(ctx, znodes, value))
			}
		default:
			must(c.Put(ctx, key, value))
		}
	}
}

// TestWayBackToEtcd takes over from a real etcd, makes changes of all kinds, and gives the keys back. The etcd then has
// the same keys, revisions and leases, and takes writes, which okapi follows.
func TestWayBackToEtcd(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	old := harness.NewEtcd(t, tools)
	old.Start()
	old.WaitReady()
	there := etcdClient(t, old)
	writeAllKinds(t, there, 100, "")
	short, err := there.Grant(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := there.Put(t.Context(), "short", "1", clientv3.WithLease(short.ID)); err != nil {
		t.Fatal(err)
	}
	keepAlive, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + old.Client}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := keepAlive.KeepAlive(t.Context(), short.ID); err != nil {
		t.Fatal(err)
	}
	to := harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+old.Client, "--tree-prefix", "/zk")
	to.Start()
	at := to.Members[0]
	waitFollowsEtcd(t, at)
	okapi := func(want string, args ...string) {
		t.Helper()
		answer := tools.RunOkapi(t, append(args, "--endpoints", at.Client)...)
		if !strings.Contains(answer.String(), want) {
			t.Fatalf("okapi %v: %v; want %q", args, answer, want)
		}
		t.Log(answer.Out)
	}
	okapi("follows the etcd already", "follow", "undo", "etcd")
	okapi("The keys belong to this cluster now", "follow", "finish", "etcd")
	here := etcdClient(t, at)
	if _, err := here.KeepAlive(t.Context(), short.ID); err != nil {
		t.Fatal(err)
	}
	okapi("does not forget the etcd", "follow", "forget")
	if err := keepAlive.Close(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second) // longer than the lease lasts at the etcd, if nobody renews it
	writeAllKinds(t, here, 300, "/zk/a")
	compacted, err := here.Put(t.Context(), "k/compacted", "x")
	if err != nil {
		t.Fatal(err)
	}
	writeAllKinds(t, here, 200, "/zk/a")
	for i := range 50 { // and deletes more keys in one revision than a request may have changes
		var ops []clientv3.Op
		for j := range 100 {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("many/%d", i*100+j), ""))
		}
		if _, err := here.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := here.Delete(t.Context(), "many/", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	if _, err := here.Compact(t.Context(), compacted.Header.Revision); err != nil {
		t.Fatal(err)
	}

	stop, written := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		for ; ; n++ {
			select {
			case <-stop:
				written <- n
				return
			case <-t.Context().Done():
				return
			default:
			}
			began := time.Now()
			if _, err := here.Put(t.Context(), fmt.Sprint("counter/", n), "x"); err != nil {
				t.Errorf("a client writes at okapi all the time: %v", err)
			}
			time.Sleep(10 * time.Since(began)) // The etcd must be able to catch up.
		}
	}()
	okapi("The etcd has all keys", "follow", "undo")
	waitFollowsEtcd(t, at)
	close(stop)
	n := <-written
	counted, err := there.Get(t.Context(), "counter/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || counted.Count != int64(n) {
		t.Errorf("the etcd has %d keys, and clients have written %d: %v", counted.Count, n, err)
	}
	same := func(when string) {
		t.Helper()
		var all [2][]string
		for i, c := range []*clientv3.Client{there, here} {
			found, err := c.Get(t.Context(), "k", clientv3.WithRange("t"))
			if err != nil {
				t.Fatal(err)
			}
			all[i] = []string{fmt.Sprint("revision ", found.Header.Revision)}
			for _, kv := range found.Kvs {
				all[i] = append(all[i], kv.String())
			}
		}
		if diff := cmp.Diff(all[0], all[1]); diff != "" {
			t.Errorf("%s (-etcd +okapi):\n%s", when, diff)
		}
	}
	same("after the way back")
	put, err := there.Put(t.Context(), "k/new", "at the etcd")
	if err != nil {
		t.Fatalf("a client writes at the etcd: %v", err)
	}
	waitFollowsEtcd(t, at)
	waittest.Eventually(t, "okapi has the new key", func() string {
		got, err := here.Get(t.Context(), "k/new")
		if err != nil || got.Header.Revision < put.Header.Revision {
			return fmt.Sprint(got, err)
		}
		return ""
	})
	same("after a write at the etcd")
	if _, err := there.Compact(t.Context(), put.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	okapi("The keys belong to this cluster now", "follow", "finish")
	if diff := cmp.Diff(describeLeases(t.Context(), t, there), describeLeases(t.Context(), t, here)); diff != "" {
		t.Errorf("leases (-etcd +okapi):\n%s", diff)
	}
	// okapi may have repeated the compaction of the etcd by itself.
	if _, err := here.Compact(t.Context(), put.Header.Revision); err != nil && !strings.Contains(err.Error(), "compacted") {
		t.Fatal(err)
	}
	if a, b := hashKV(t, there), hashKV(t, here); a != b {
		t.Errorf("the hash of the etcd is %d, and that of okapi %d", a, b)
	}
}

// TestWayBackToEtcdRefused: okapi goes on as before if it cannot give the keys back, and says what to do. Leases that
// have run out at the etcd have their whole time again after its restart.
func TestWayBackToEtcdRefused(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	old := harness.NewEtcd(t, tools)
	old.Start()
	old.WaitReady()
	there, ctx := etcdClient(t, old), t.Context()
	lease, err := there.Grant(ctx, 4)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := there.Put(ctx, "short", "1", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	to := harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+old.Client)
	to.Start()
	at := to.Members[0]
	okapi := func(args ...string) string {
		return tools.RunOkapi(t, append(args, "--endpoints", at.Client)...).String()
	}
	waitFollowsEtcd(t, at)
	if answer := okapi("follow", "finish"); !strings.Contains(answer, "belong to this cluster now") {
		t.Fatal(answer)
	}
	here := etcdClient(t, at)
	at.Kill()
	time.Sleep(5 * time.Second)
	at.Start()
	at.WaitReady()
	if _, err := here.KeepAlive(ctx, lease.ID); err != nil { // A client gives up if no member answers for so long.
		t.Fatal(err)
	}
	if _, err := here.Put(ctx, "here", "1"); err != nil {
		t.Fatal(err)
	}
	if answer := okapi("follow", "undo"); !strings.Contains(answer, "some leases have run out at the etcd") {
		t.Errorf("okapi gives the keys back though a lease has run out: %s", answer)
	}
	old.Kill()
	old.Start()
	waittest.Eventually(t, "okapi gives the keys back", func() string {
		if answer := okapi("follow", "undo"); !strings.Contains(answer, "The etcd has all keys") {
			return answer
		}
		return ""
	})
	if got, err := there.Get(ctx, "short"); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the key with the lease at the etcd: %v, %v", got, err)
	}

	waitFollowsEtcd(t, at)
	if answer := okapi("follow", "finish"); !strings.Contains(answer, "belong to this cluster now") {
		t.Fatal(answer)
	}
	if answer := tools.RunEtcdctl(t, old, "", "alarm", "disarm"); answer.Failed() {
		t.Fatal(answer)
	}
	if _, err := there.Put(ctx, "there", "1"); err != nil {
		t.Fatal(err)
	}
	if answer := okapi("follow", "undo"); !strings.Contains(answer, "a client has written to the etcd") {
		t.Errorf("okapi gives its keys to an etcd with other keys: %s", answer)
	}
	if _, err := here.Put(ctx, "here", "2"); err != nil {
		t.Errorf("a client writes at okapi: %v", err)
	}
}

// TestWayBackToEtcdCrash kills the leader of okapi while it gives the keys back. The next leader closes the etcd again,
// clients go on at okapi, and a second attempt continues where the first one was.
func TestWayBackToEtcdCrash(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	old := harness.NewEtcd(t, tools)
	old.Start()
	old.WaitReady()
	to := harness.NewCluster(t, tools, 3, "--follow-etcd", "http://"+old.Client)
	to.Start()
	var all []string
	for _, m := range to.Members {
		all = append(all, m.Client)
	}
	okapi := func(args ...string) string {
		return tools.RunOkapi(t, append(args, "--endpoints", strings.Join(all, ","))...).String()
	}
	leader := to.Leader()
	waitFollowsEtcd(t, leader)
	if answer := okapi("follow", "finish"); !strings.Contains(answer, "belong to this cluster now") {
		t.Fatal(answer)
	}
	here, there, ctx := etcdClient(t, to.Members...), etcdClient(t, old), t.Context()
	var writing sync.WaitGroup
	for i := range 20 {
		writing.Go(func() {
			for j := range 200 {
				if _, err := here.Put(ctx, fmt.Sprint("k", i), fmt.Sprint(j)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writing.Wait()
	first := make(chan string)
	go func() { first <- okapi("follow", "undo") }()
	waittest.Eventually(t, "okapi writes to the etcd", func() string {
		if got, err := there.Get(ctx, "k1"); err != nil || len(got.Kvs) == 0 {
			return fmt.Sprint(got, err)
		}
		return ""
	})
	leader.Kill()
	t.Log("the first attempt: ", <-first)
	waittest.Eventually(t, "a client writes at okapi", func() string {
		_, err := here.Put(ctx, "after", "1")
		return message(err)
	})
	waittest.Eventually(t, "the etcd takes no writes", func() string {
		alarms, err := there.AlarmList(ctx)
		if err != nil || len(alarms.Alarms) == 0 {
			return fmt.Sprint(alarms, err)
		}
		return ""
	})
	waittest.Eventually(t, "okapi gives the keys back", func() string {
		if answer := okapi("follow", "undo"); !strings.Contains(answer, "The etcd has all keys") {
			return answer
		}
		return ""
	})
	if got, err := there.Get(ctx, "after"); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the key that was written after the crash: %v, %v", got, err)
	}
}
