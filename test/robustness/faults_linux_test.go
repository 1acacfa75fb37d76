package robustness

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
	"github.com/okapi-kv/okapi/test/robustness/check"
)

var (
	faultCount = flag.Int("faults", 6, "how many faults hit the cluster")
	faultSeed  = harness.SeedFlag("faults.seed", "the seed of the faults, their times and the calls of the clients")
	faultKind  = flag.String("faults.kind", "", "the only kind of fault, such as \"leader killed\"; empty draws from all")
	faultPause = flag.Duration("faults.pause", 20*time.Millisecond, "between two calls of a client, on the average")
)

// How long no write may be acknowledged after the kill of a leader, over a run with at least enoughKills of them.
const (
	recoveryMedianMax = 1300 * time.Millisecond
	recoveryMax       = 3500 * time.Millisecond
	enoughKills       = 12
)

// TestFaults runs three members, each with its own network namespace and disk, under load from clients of both
// protocols, and makes the faults of faultKinds in turn. Each client runs on the machine of a member, so it reaches the
// member even if the other members do not.
//
// Everything that clients send and receive is recorded, and checked against the promises of the protocols (package
// check). The members compare their states all the time, and must agree after each fault and at the end. At the end,
// each checker also gets the same record with one lie in it, and must find the lie: see lies_test.go.
func TestFaults(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	r := newFaultRun(t, faultSeed(), draw(faultSeed(), possible(t), *faultCount))
	r.run()
	gaps := r.gaps()
	reportGaps(t, "faults", gaps)
	r.reportCalls("faults")
	judgeRecovery(t, "faults", gaps[leaderKilled], recoveryMax)
}

// faultRun is one run.
type faultRun struct {
	*fleet
	t       *testing.T
	network *harness.Network
	cluster *harness.Cluster
	volumes map[*harness.Member]*harness.Volume // empty where no fault wants them
	random  *rand.Rand
	seed    uint64
	kinds   []string  // of the faults to come
	until   time.Time // when the last of them may begin; zero for any time
	faults  []fault
	records []*record
	// judged is true once the checkers have run, and complaints are their findings.
	judged     bool
	complaints []error
}

// newFaultRun makes a cluster for faults of these kinds, and starts it.
func newFaultRun(t *testing.T, seed uint64, kinds []string) *faultRun {
	network, cluster := harness.NewNetwork(t, tools, 3, "--tree-history", "24h", "--log-level", "info", "--corrupt-check-time", compareTime)
	r := &faultRun{
		t: t, network: network, cluster: cluster, random: rand.New(rand.NewPCG(seed, 1)), seed: seed, kinds: kinds,
		volumes: map[*harness.Member]*harness.Volume{},
	}
	if slices.ContainsFunc(kinds, func(kind string) bool { return strings.HasSuffix(kind, withoutPower) }) {
		for _, m := range cluster.Members {
			r.volumes[m] = harness.MountDisk(m, diskBytes)
		}
	}
	cluster.Start()
	r.fleet = newFleet(cluster.Members, seed, *faultPause)
	return r
}

// run makes the faults under load, and lets the checkers check the record. If anything is wrong, the record is kept,
// also when the run did not finish.
func (r *faultRun) run() {
	ctx, stop := context.WithTimeout(context.Background(), time.Hour)
	defer stop()
	loading, endLoad := context.WithCancel(ctx)
	keeping, endKeeping := context.WithCancel(ctx)
	h := &check.History{}
	defer func() {
		endLoad()
		r.running.Wait()
		endKeeping()
		r.keeping.Wait()
		if r.t.Failed() {
			h.Operations, h.Owners = r.operations, r.owners
			r.keep(h)
		}
	}()
	r.t.Logf("seed %d: %d faults; again with dev/show faults FAULTS=%d SEED=%d", r.seed, len(r.kinds), len(r.kinds), r.seed)
	r.makeNodes(r.t)
	r.observe(ctx)
	r.launch(loading, keeping)
	r.calm()
	for _, kind := range r.kinds {
		if !r.until.IsZero() && time.Now().After(r.until) {
			break
		}
		r.hit(kind)
	}
	endLoad()
	r.running.Wait()
	h = r.gather(ctx)
	endKeeping()
	r.keeping.Wait()
	sameStates(r.t, r.cluster.Members)
	r.complaints = append(r.complaints, judge(r.t, h)...)
	r.judged = true
	if !r.t.Failed() {
		tellLies(r.t, h)
	}
}

// fault is one that has happened.
type fault struct {
	kind, member string
	// begun is just before the fault began, and sure just after. healed is just before it ended, and well is when all
	// members served again.
	begun, sure, healed, well time.Duration
}

// between draws a duration.
func (r *faultRun) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.random.Int64N(int64(most-least)))
}

// calm waits a while without faults.
func (r *faultRun) calm() { time.Sleep(r.between(500*time.Millisecond, 1500*time.Millisecond)) }

// hit makes a fault, ends it, and waits until all members serve.
func (r *faultRun) hit(kind string) {
	r.t.Helper()
	leader := r.cluster.Leader()
	m := leader
	if strings.HasPrefix(kind, "follower") {
		m = r.cluster.Others(leader)[r.random.IntN(2)]
	}
	f := fault{kind: kind, member: m.Name, begun: r.now()}
	heal := r.inflict(kind, m)
	f.sure = r.now()
	time.Sleep(r.duration(kind))
	f.healed = r.now()
	heal()
	for _, m := range r.cluster.Members {
		m.WaitReady()
	}
	f.well = r.now()
	agreeAgain(r.t, r.cluster.Members)
	r.t.Logf("%9v %s (%s) for %v, well %v later", ms(f.begun), kind, m.Name, ms(f.healed-f.begun), ms(f.well-f.healed))
	r.generation.Add(1)
	r.faults = append(r.faults, f)
	r.calm()
}

// judge checks a history and returns the findings. Sessions and leases must never end early. They may end late unless
// real time counts.
func judge(t *testing.T, h *check.History) (complaints []error) {
	t.Helper()
	if !effort.Timed() {
		h.Grace = waittest.Deadline
	}
	began := time.Now()
	for _, name := range check.Names() {
		complaints = append(complaints, complain(t, name, check.Checkers[name](h))...)
	}
	t.Logf("%d operations checked in %v, complaints: %d (%s)", len(h.Operations), ms(time.Since(began)), len(complaints), strings.Join(check.Names(), "; "))
	return complaints
}

// keep writes the record and the logs of the members to a folder that outlives the test.
func (r *faultRun) keep(h *check.History) {
	folder, err := harness.MakeLastingFolder(fmt.Sprintf("okapi-faults-%d-", r.seed))
	if err != nil {
		r.t.Error(err)
		return
	}
	if err := r.cluster.CopyLogs(folder); err != nil {
		r.t.Error(err)
	}
	f, err := os.Create(filepath.Join(folder, "history.txt"))
	if err != nil {
		r.t.Error(err)
		return
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	fmt.Fprintf(w, "seed %d, began at %v\n", r.seed, r.start)
	for _, err := range r.complaints {
		fmt.Fprintf(w, "complaint %v\n", err)
	}
	for _, one := range r.faults {
		fmt.Fprintf(w, "fault %+v\n", one)
	}
	for _, o := range h.Owners {
		fmt.Fprintf(w, "owner %+v\n", *o)
	}
	for _, e := range h.Events {
		fmt.Fprintf(w, "event %+v\n", e)
	}
	for _, o := range h.Operations {
		fmt.Fprintf(w, "call %v: outcome %d, term %d, expected %q\n", o, o.Outcome, o.Term, o.Expected)
	}
	if err := w.Flush(); err != nil {
		r.t.Error(err)
	}
	r.t.Logf("all that was recorded is in %s, with the logs of the members beside it", f.Name())
}
