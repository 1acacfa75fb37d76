package bench

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/bench/stock"
)

var productionTime = flag.Duration("production.time", 4*time.Second, "length of a measurement of TestProduction")

// TestProduction is TestCompare for production conditions: shared clusters, mutual TLS, large values, distant members,
// slow disks and Kubernetes. Stock clients make all measured requests.
func TestProduction(t *testing.T) {
	wanted(t)
	compare(t, productionPairs(t), chosenRows(t))
}

func productionPairs(t *testing.T) []pair {
	client, plain, secure := lazyStockClient(t), environment{}, environment{mutualTLS: true}
	all := []pair{
		{name: "etcd, shared", start: plain.besideEtcd(client), rows: append(loudWriterRows(), loudReaderRows()...)},
		{name: "ZooKeeper, shared", start: plain.besideZooKeeper(client), rows: loudWriterRows()},
	}
	for _, e := range []struct {
		name string
		environment
	}{
		{"TLS", secure},
		{"TLS, 2 ms RTT", environment{mutualTLS: true, roundTrip: 2 * time.Millisecond}},
		{"TLS, 10 ms RTT", environment{mutualTLS: true, roundTrip: 10 * time.Millisecond}},
		{"TLS, 5 ms syncs", environment{mutualTLS: true, syncDelay: 5 * time.Millisecond}},
	} {
		all = append(all,
			pair{name: "etcd, " + e.name, start: e.besideEtcd(client), rows: []row{{"put of 8 KiB", e.largeWrites}}},
			pair{name: "ZooKeeper, " + e.name, start: e.besideZooKeeper(client), rows: []row{{"set of 8 KiB", e.largeWrites}}})
	}
	return append(all,
		pair{name: "etcd, Kubernetes", start: secure.besideEtcd(client), rows: kubernetesRows()},
	)
}

// lazyStockClient returns a function that builds test/stockclient at its first call.
func lazyStockClient(t *testing.T) func() string {
	program := ""
	return func() string {
		if program == "" {
			program = buildIn(t, "../test", "./stockclient")
		}
		return program
	}
}

// largeWrites measures writes of 8 KiB. First it checks that no lone write is faster than the environment allows.
func (e environment) largeWrites(t *testing.T, who *contestant, round int) sample {
	defer who.dropHistory(t)
	job := stock.Job{Workload: stock.Write, Prefix: "/lone", Connections: 1, Callers: 1, Keys: 1, ValueBytes: 8 << 10, Total: 15, Fill: round == 0}
	lone := who.prepare(t, job, who.members[who.leader()]).during(func() {}).Operations
	if want := max(e.roundTrip, e.syncDelay); lone.Min < want {
		t.Fatalf("a lone write at %s took %v, want at least %v: the delay has no effect", who.name, lone.Min, want)
	}
	job.Prefix, job.Connections, job.Callers, job.Keys, job.Total = "/large", 3, 100, 5000, 0
	r, o := who.prepare(t, job, who.members...).measure(who.members, func() { time.Sleep(who.loadTime(round)) })
	s := o.sample(o.each(), saturated)
	s.addLatencies(r.Operations, median, p99)
	s.figures = append(s.figures, figure{loneMedian, milliseconds(lone.P50)})
	return s
}

// addLatencies adds the median and the 99th percentile, as figures of these kinds.
func (s *sample) addLatencies(l stock.Latencies, p50, p99 kind) {
	s.figures = append(s.figures, figure{p50, milliseconds(l.P50)}, figure{p99, milliseconds(l.P99)})
}

// loadTime returns the length of a load. Only a JVM needs a long warm-up.
func (who *contestant) loadTime(round int) time.Duration {
	switch {
	case round > 0:
		return *productionTime
	case who.name == "ZooKeeper":
		return 3 * *productionTime
	}
	return *productionTime / 4
}

// dropHistory frees the memory and the disk space of a measurement. It waits a short time for the members to become
// idle, so that the next measurement does not pay for this one.
func (who *contestant) dropHistory(t *testing.T) {
	if t.Failed() {
		return
	}
	if who.zooKeeper {
		for _, m := range who.members {
			m.purgeZooKeeperFiles()
		}
	} else {
		who.members[0].compact()
	}
	for range 40 {
		if o := spend(who.members, func() { time.Sleep(pollInterval) }); o.servers < o.elapsed/5 {
			return
		}
	}
}

// purgeZooKeeperFiles deletes all but the last two logs and snapshots of a real ZooKeeper, which purges hourly at most.
func (m *member) purgeZooKeeperFiles() {
	for _, pattern := range []string{"log.*", "snapshot.*"} {
		files, err := filepath.Glob(filepath.Join(m.dir, "version-2", pattern))
		must(m.t, err)
		slices.SortFunc(files, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }) // by zxid
		for _, file := range files[:max(0, len(files)-2)] {
			must(m.t, os.Remove(file))
		}
	}
}

// compact drops all history of the keys.
func (m *member) compact() {
	c := m.dial()
	defer c.Close()
	kv := etcdserverpb.NewKVClient(c)
	r, err := kv.Put(m.t.Context(), putRequest(0)) // A revision can be compacted only once.
	must(m.t, err)
	_, err = kv.Compact(m.t.Context(), &etcdserverpb.CompactionRequest{Revision: r.Header.Revision, Physical: true})
	must(m.t, err)
}

// dial returns a connection to the etcd port without TLS. The caller closes it.
func (m *member) dial() *grpc.ClientConn {
	c, err := grpc.NewClient("passthrough:///"+m.client, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(m.t, err)
	return c
}
