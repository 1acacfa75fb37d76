package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// writeAnyHistory makes changes of every kind at an etcd until ctx ends, and compacts often.
func writeAnyHistory(ctx context.Context, t *testing.T, c *clientv3.Client) {
	r := rand.New(rand.NewPCG(1, 2))
	key := func() string { return fmt.Sprintf("load/%02d", r.IntN(60)) }
	var leases []clientv3.LeaseID
	for n := 1; ctx.Err() == nil; n++ {
		var err error
		switch r.IntN(8) {
		case 0:
			var l *clientv3.LeaseGrantResponse
			if l, err = c.Grant(ctx, 600); err == nil {
				leases = append(leases, l.ID)
				_, err = c.Put(ctx, key(), "leased", clientv3.WithLease(l.ID))
			}
		case 1:
			if len(leases) > 3 {
				_, err = c.Revoke(ctx, leases[0])
				leases = leases[1:]
			}
		case 2:
			_, err = c.Delete(ctx, key(), clientv3.WithRange("load/9"))
		case 3: // The last key exists for no longer than this revision.
			inner := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("short", "1"), clientv3.OpPut(key()+"/inner", "2")}, nil)
			_, err = c.Txn(ctx).Then(clientv3.OpPut(key(), "3"), inner, clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete("short")}, nil)).Commit()
		case 4:
			if n%5 == 0 {
				var now *clientv3.GetResponse
				if now, err = c.Get(ctx, "none"); err == nil {
					_, err = c.Compact(ctx, now.Header.Revision-int64(r.IntN(3)))
				}
			}
		default:
			_, err = c.Put(ctx, key(), fmt.Sprint(r.Uint64()))
		}
		if err != nil && ctx.Err() == nil && !strings.Contains(err.Error(), "compacted") && !strings.Contains(err.Error(), "duplicate") {
			t.Error(err)
			return
		}
	}
}

// fillTxns writes n keys with a prefix, in transactions.
func fillTxns(t *testing.T, c *clientv3.Client, prefix string, n int) {
	t.Helper()
	for i := 0; i < n; i += 100 {
		var ops []clientv3.Op
		for j := i; j < min(i+100, n); j++ {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("%s%07d", prefix, j), "v"))
		}
		if _, err := c.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFollowEtcdHistory follows an etcd through changes of every kind, is away while keys and leases end there and the
// etcd compacts, and takes over. Then both have the same history. With OKAPI_LONG, one change deletes 100,000 keys.
//
// It also passes with etcd 3.4.23, 3.5.21 and 3.6.5: OKAPI_ETCD names the program.
func TestFollowEtcdHistory(t *testing.T) {
	harness.RequireEtcd(t, tools)
	source := startEtcd(t)
	from := etcdClient(t, source)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	large, many := strings.Repeat("x", 1_500_000), 10_000
	if effort.Long() {
		many = 100_000
	}
	must(from.Put(t.Context(), "large", large))
	lease, err := from.Grant(t.Context(), 600)
	must(lease, err)
	must(from.Put(t.Context(), "ends", "1", clientv3.WithLease(lease.ID)))
	load := func() (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		var writes sync.WaitGroup
		writes.Go(func() { writeAnyHistory(ctx, t, from) })
		return func() { cancel(); writes.Wait() }
	}
	stop := load()
	to := harness.NewCluster(t, tools, 1, "--follow-etcd", source.Client).Members[0]
	to.Start()
	to.WaitReady()
	following := func() {
		t.Helper()
		waittest.Eventually(t, "okapi follows", func() string {
			answer, now := tools.RunOkapi(t, "follow", "status", "--json", "--endpoints", to.Client), struct {
				Etcd struct {
					Phase, Server, Problem string
					Missing                int
				}
			}{}
			if err := json.Unmarshal([]byte(answer.Out), &now); err != nil || now.Etcd.Phase != "following" || now.Etcd.Server == "" || now.Etcd.Missing > 100 {
				return answer.String()
			}
			return ""
		})
	}
	following()
	time.Sleep(2 * time.Second)
	stop()
	fillTxns(t, from, "many/", many)
	following()
	waittest.Eventually(t, "okapi compacts as the etcd does", func() string {
		want, got := floorOf(t, from), floorOf(t, etcdClient(t, to))
		if want == 0 || got != want {
			return fmt.Sprintf("the etcd has compacted up to %d, and okapi up to %d", want, got)
		}
		return ""
	})

	to.Kill()
	must(from.Revoke(t.Context(), lease.ID))
	must(from.Delete(t.Context(), "large"))
	must(from.Put(t.Context(), "larger", large+large[:60_000]))
	must(from.Delete(t.Context(), "many/", clientv3.WithPrefix()))
	last, err := from.Put(t.Context(), "last", "1")
	must(last, err)
	must(from.Compact(t.Context(), last.Header.Revision, clientv3.WithCompactPhysical()))
	stop = load()
	to.Start()
	to.WaitReady()
	following()
	stop()
	fillTxns(t, from, "more/"+strings.Repeat("long", 20), many)
	must(from.Delete(t.Context(), "more/", clientv3.WithPrefix()))

	var finished harness.Answer
	waittest.Eventually(t, "okapi takes over", func() string {
		if finished = tools.RunOkapi(t, "follow", "finish", "etcd", "--endpoints", to.Client); finished.Failed() {
			return finished.String()
		}
		return ""
	})
	t.Log(finished.Out)
	here := etcdClient(t, to)
	if diff := cmp.Diff(describeLeases(t.Context(), t, from), describeLeases(t.Context(), t, here)); diff != "" {
		t.Errorf("leases (-etcd +okapi):\n%s", diff)
	}
	floor := floorOf(t, from) // okapi may have more
	if diff := cmp.Diff(describeEvents(t, from, floor+1), describeEvents(t, here, floor+1)); diff != "" {
		t.Errorf("changes (-etcd +okapi):\n%s", diff)
	}
	must(from.AlarmDisarm(t.Context(), &clientv3.AlarmMember{}))
	for _, c := range []*clientv3.Client{from, here} {
		// The hash has the places of keys in their transactions. okapi does not know those between compacted ones.
		must(c.Delete(t.Context(), "load/", clientv3.WithPrefix()))
		now, err := c.Put(t.Context(), "last", "2")
		must(now, err)
		must(c.Compact(t.Context(), now.Header.Revision, clientv3.WithCompactPhysical()))
	}
	if want, got := hashKV(t, from), hashKV(t, here); got != want {
		t.Errorf("the history of the etcd has the hash %d, and okapi's has %d", want, got)
	}
}

// floorOf returns the revision of the last compaction.
func floorOf(t *testing.T, c *clientv3.Client) int64 {
	return (<-c.Watch(t.Context(), "none", clientv3.WithRev(1))).CompactRevision
}

// describeEvents returns all changes from a revision on. It leaves out the key that exists within transactions only,
// because okapi's watches do.
func describeEvents(t *testing.T, c *clientv3.Client, from int64) (lines []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), watchPatience)
	defer cancel()
	now, err := c.Get(ctx, "none")
	if err != nil {
		t.Fatal(err)
	}
	for r := range c.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(from)) {
		if r.Err() != nil {
			t.Fatal(r.Err())
		}
		for _, e := range r.Events {
			if string(e.Kv.Key) != "short" {
				lines = append(lines, fmt.Sprint(e))
			}
		}
		if last := len(r.Events) - 1; last >= 0 && r.Events[last].Kv.ModRevision == now.Header.Revision {
			return lines
		}
	}
	t.Fatalf("the changes from %d to %d did not come", from, now.Header.Revision)
	return nil
}
