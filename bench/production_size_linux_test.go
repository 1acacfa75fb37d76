package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/bench/stock"
)

var sizeGigabytes = flag.Float64("size.gigabytes", 6, "size of the values in TestSize, superseded versions included")

// The figures of TestSize.
var (
	memoryPeak   = kind{"peak memory while filling, MB", false}
	memoryJoined = kind{"peak memory of the new member, MB", false}
	restartTime  = kind{"restart, seconds", false}
	saveTime     = kind{"snapshot save, seconds", false}
	joinTime     = kind{"new member, seconds", false}
	fillTail     = kind{"writer while filling, p99.9, ms", false} // okapi writes its Raft snapshots meanwhile.
	saveTail     = kind{"writer during snapshot save, p99.9, ms", false}
	joinTail     = kind{"writer while a member joins, p99.9, ms", false}
)

const (
	podBytes    = 15_000 // on average
	podPrefix   = "/registry/pods/default/web"
	sizeTimeout = 20 * time.Minute // for one step
)

// TestSize measures one member with gigabytes of pods, and a second member that joins it. Each pod has two nearly equal
// versions. Only one contestant has processes and data at a time.
func TestSize(t *testing.T) {
	wanted(t)
	if sizePods() < 1 {
		t.Fatalf("%g GB: want room for at least one pod", *sizeGigabytes)
	}
	compare(t, []pair{sizePair()}, chosenRows(t))
}

func sizePods() int { return int(*sizeGigabytes * 1e9 / podBytes / 2) }

func sizePair() pair {
	commands := map[string][]string{}
	start := func(t *testing.T) [2]*contestant {
		quota, server, client := fmt.Sprintf("--quota-backend-bytes=%.0f", (3**sizeGigabytes+1)*1e9), buildEtcd(t), lazyStockClient(t)()
		commands["okapi"], commands["etcd"] = []string{build(t), "etcd", quota, productionHistory}, []string{server, quota}
		about := fmt.Sprintf("The row about pods has %g GB, on one member and one that joins. %s", *sizeGigabytes, aboutEtcd(t, server, []string{quota}))
		return [2]*contestant{{name: "okapi", stockClient: client}, {name: "etcd", stockClient: client, about: about}}
	}
	measure := func(t *testing.T, who *contestant, round int) sample {
		if round == 0 {
			return sample{}
		}
		members, _ := newMembers(t, 2)
		r := sizeRun{t: t, who: who, command: commands[who.name], members: members}
		r.fill()
		r.restart()
		r.besideWriter(saveTime, saveTail, r.saveSnapshot)
		r.join()
		erase(t, members)
		return r.sample
	}
	return pair{name: "etcd, size", awake: true, start: start, rows: []row{{"pods with history", measure}}}
}

// sizeRun is one round of one contestant.
type sizeRun struct {
	t       *testing.T
	who     *contestant
	command []string
	members []*member // The second one joins.
	sample
}

// add also prints the figure, because a later step may run out of memory or disk space.
func (r *sizeRun) add(k kind, value float64) {
	r.t.Logf("size: %s: %s: %s", r.who.name, k.name, digits(value))
	r.figures = append(r.figures, figure{k, value})
}

// start starts a member with additional environment variables.
func (r *sizeRun) start(i int, variables ...string) {
	m, level := r.members[i], map[string]string{"okapi": "error", "etcd": "panic"}[r.who.name]
	m.zooKeeper = ""
	m.start("env", slices.Concat(variables, r.command, m.etcdFlags(fmt.Sprintf("n%d", i), initialCluster(r.members[:i+1])),
		[]string{"--log-level", level, "--initial-cluster-state", []string{"new", "existing"}[i]})...)
}

func (r *sizeRun) fill() {
	first := r.members[:1]
	r.start(0)
	waitReady(first)
	pods := r.who.prepare(r.t, stock.Job{Workload: stock.Pods, Prefix: podPrefix, Connections: 2, Callers: 32, Keys: sizePods(), Total: 2 * sizePods()}, first...)
	var o outcome
	writes := r.writer().during(func() { _, o = pods.measure(first, func() {}) })
	r.others = o.others
	r.add(perSecond, o.rate())
	r.add(serverCPU, o.each()[serverCPU])
	r.add(fillTail, milliseconds(writes.Operations.P999))
	r.add(memoryPeak, meanOf(first, "VmHWM"))
	first[0].settle()
	r.add(memoryIdle, megabytes(first))
	r.add(memoryOwn, meanOf(first, "RssAnon"))
}

// restart measures the time from a start after SIGKILL to the first linearizable read. The page cache is not dropped.
func (r *sizeRun) restart() {
	r.members[0].stop()
	began := time.Now()
	r.start(0)
	r.members[0].awaitKey(lastPod())
	r.add(restartTime, time.Since(began).Seconds())
	r.add(memoryNew, megabytes(r.members[:1]))
}

func lastPod() *etcdserverpb.RangeRequest {
	return &etcdserverpb.RangeRequest{Key: fmt.Append(nil, podPrefix, "-", sizePods()-1)}
}

// saveSnapshot reads what "etcdctl snapshot save" reads, and discards it.
func (r *sizeRun) saveSnapshot() {
	c := r.members[0].dial()
	defer c.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), sizeTimeout)
	defer cancel()
	stream, err := etcdserverpb.NewMaintenanceClient(c).Snapshot(ctx, &etcdserverpb.SnapshotRequest{})
	for err == nil {
		_, err = stream.Recv()
	}
	if err != io.EOF {
		r.t.Fatalf("save snapshot of %s: %v", r.who.name, err)
	}
}

// join measures the time until a new learner has a key that was written just before its start. Two members share the
// machine, so each gets a soft limit of 40 % of the memory. The first one is restarted for that.
func (r *sizeRun) join() {
	var system syscall.Sysinfo_t
	must(r.t, syscall.Sysinfo(&system))
	limit := fmt.Sprint("GOMEMLIMIT=", uint64(system.Totalram)*uint64(system.Unit)*2/5)
	first, second := r.members[0], r.members[1]
	first.stop()
	r.start(0, limit)
	first.awaitKey(lastPod())
	c := first.dial()
	defer c.Close()
	r.besideWriter(joinTime, joinTail, func() {
		_, err := etcdserverpb.NewClusterClient(c).MemberAdd(r.t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: []string{second.peerURL()}, IsLearner: true})
		must(r.t, err)
		must(r.t, put(etcdserverpb.NewKVClient(c), 0))
		r.start(1, limit)
		second.awaitKey(&etcdserverpb.RangeRequest{Key: []byte(key(0)), Serializable: true})
	})
	r.add(memoryJoined, meanOf(r.members[1:], "VmHWM"))
}

// besideWriter adds the duration of a step, and the p99.9 of a writer during it.
func (r *sizeRun) besideWriter(duration, latency kind, step func()) {
	writes := r.writer().during(func() { r.add(duration, spend(nil, step).elapsed.Seconds()) })
	r.add(latency, milliseconds(writes.Operations.P999))
}

// writer prepares a quiet writer with enough requests for a p99.9.
func (r *sizeRun) writer() *stockLoad {
	job := quietJob(stock.Write)
	job.Rate = 500
	return r.who.prepare(r.t, job, r.members[0])
}

// awaitKey waits until a starting member returns the key. Each try has a new connection, to avoid gRPC's backoff.
func (m *member) awaitKey(request *etcdserverpb.RangeRequest) {
	m.t.Helper()
	for began := time.Now(); ; time.Sleep(pollInterval / 2) {
		c := m.dial()
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Second)
		r, err := etcdserverpb.NewKVClient(c).Range(ctx, request)
		cancel()
		c.Close()
		if err == nil && r.Count == 1 {
			return
		}
		m.checkRunning()
		if time.Since(began) > sizeTimeout {
			m.t.Fatalf("%s does not return %s within %v: %v", m.cmd, request.Key, sizeTimeout, err)
		}
	}
}
