package conformance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/test/harness"
)

var followGigabytes = flag.Float64("follow.gigabytes", 0.05, "How many gigabytes of keys the etcd has that TestFollowSize follows.")

// sizedValue is the size of each value that TestFollowSize writes.
const sizedValue = 4096

// fill writes keys of this total size, by several clients at once.
func fill(t *testing.T, address string, gigabytes float64) (keys int64) {
	t.Helper()
	var next atomic.Int64
	var writing sync.WaitGroup
	keys = int64(gigabytes * 1e9 / sizedValue)
	for range 8 {
		c := etcdAt(t, address)
		writing.Go(func() {
			const batch = 64
			for first := next.Add(batch) - batch; first < keys; first = next.Add(batch) - batch {
				ops := make([]clientv3.Op, batch)
				for i := range ops {
					value := make([]byte, sizedValue)
					for at := range value {
						value[at] = byte(rand.Uint32())
					}
					ops[i] = clientv3.OpPut(fmt.Sprintf("size/%010d", first+int64(i)), string(value))
				}
				if _, err := c.Txn(t.Context()).Then(ops...).Commit(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writing.Wait()
	return keys
}

// writeTimes writes 200 times a second until done reports true, and returns the 99th percentile of the times.
func writeTimes(t *testing.T, c *clientv3.Client, done func() bool) time.Duration {
	t.Helper()
	var times []time.Duration
	for tick := time.NewTicker(5 * time.Millisecond); !done(); <-tick.C {
		began := time.Now()
		if _, err := c.Put(t.Context(), "timed", "x"); err != nil {
			t.Fatal(err)
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times[len(times)*99/100]
}

// TestFollowSize prints how long okapi takes to copy the keys of an etcd, how much memory it needs, and what a client
// of the etcd notices. "dev/show follow-size" runs it with 5 GB.
func TestFollowSize(t *testing.T) {
	harness.RequireEtcd(t, tools)
	source := harness.NewEtcd(t, tools, "--quota-backend-bytes", "17179869184")
	source.Start()
	source.WaitReady()
	keys := fill(t, source.Client, *followGigabytes)
	client := etcdAt(t, source.Client)
	after := func(d time.Duration) func() bool {
		end := time.Now().Add(d)
		return func() bool { return time.Now().After(end) }
	}
	alone := writeTimes(t, client, after(5*time.Second))
	to := harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+source.Client, "--quota-backend-bytes", "17179869184")
	began := time.Now()
	to.Members[0].Start() // It does not serve before it has copied the keys.
	var copied atomic.Bool
	var took time.Duration
	var waiting sync.WaitGroup
	waiting.Go(func() {
		defer copied.Store(true)
		for etcdFollowed(t, to.Members[0]) != "" && time.Since(began) < 20*time.Minute {
			time.Sleep(200 * time.Millisecond)
		}
		took = time.Since(began)
	})
	copying := writeTimes(t, client, copied.Load)
	waiting.Wait()
	following := writeTimes(t, client, after(5*time.Second))
	if why := etcdFollowed(t, to.Members[0]); why != "" {
		t.Fatalf("okapi does not follow: %s", why)
	}
	if r, err := etcdAt(t, to.Members[0].Client).Get(t.Context(), "size/", clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || r.Count < keys {
		t.Errorf("okapi has %v keys, %v; want %d", r, err, keys)
	}
	peak, now := to.Members[0].Memory()
	t.Logf("follow-size: %d keys with %.2f GB were copied in %v; okapi took %d MB at most, and %d MB afterwards", keys, *followGigabytes, took.Round(100*time.Millisecond), peak>>20, now>>20)
	t.Logf("follow-size: 99 of 100 writes at the etcd took up to %v without okapi, %v while it copied, and %v while it followed", alone, copying, following)
}

// An okapi without disk space asks for no snapshot.
func TestFollowEtcdWithoutSpace(t *testing.T) {
	harness.RequireEtcd(t, tools)
	if !harness.InMounts(t, tools) {
		return
	}
	etcd := harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	there := etcdClient(t, etcd)
	for i := range 80 {
		succeed(t, errorOf(there.Put(t.Context(), fmt.Sprint(i), strings.Repeat("x", 1<<20))))
	}
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+etcd.Client), t: t}
	harness.MountMemory(o.Members[0], 64<<20)
	o.Members[0].Start()
	o.await("free some space", "follow status")
	if strings.Contains(harness.Log(etcd), "sending database snapshot") {
		t.Error("the etcd has sent a snapshot")
	}
}
