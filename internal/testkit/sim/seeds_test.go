package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var (
	seedsFlag     = flag.Int("sim.seeds", 0, "how many seeds to run; 0: one, or 60 with OKAPI_LONG=1")
	seedFlag      = flag.Uint64("sim.seed", 0, "run only this seed, in any test, and print its events")
	firstFlag     = flag.Uint64("sim.first", 0, "the first seed; 0: the one that OKAPI_DRAW selects")
	stepFlag      = flag.Uint64("sim.step", 1, "the distance from one seed to the next")
	processesFlag = flag.Int("sim.processes", 1, "how many processes share the seeds; 0: as many as there are processors")
	reportFlag    = flag.Bool("sim.report", false, "write what each seed came to into a pipe, for the process that began this one")
)

// drawSeeds is the distance between the first seeds of two values of OKAPI_DRAW. No run has more seeds.
const drawSeeds = 1_000_000

// firstSeed returns -sim.first, or the first seed of the range that OKAPI_DRAW selects. Without either it is 1.
func firstSeed() uint64 { return cmp.Or(*firstFlag, 1+effort.Draw()*drawSeeds) }

// seedCount returns how many seeds TestSeeds runs.
func seedCount() int { return cmp.Or(*seedsFlag, effort.Pick(1, 60)) }

// reportFD is the file descriptor of that pipe: the first one after the standard ones.
const reportFD = 3

// TestSeeds runs many seeds. None may break a promise.
func TestSeeds(t *testing.T) {
	if *seedFlag != 0 {
		runCase(t, *seedFlag, func(t *testing.T) {
			if r := runSeed(t, FromSeed(*seedFlag)); r.Err != nil {
				t.Error(r.Err)
			}
		})
		return
	}
	if *reportFlag {
		report := json.NewEncoder(os.NewFile(reportFD, "report"))
		runSeeds(t, func(_ *testing.T, o outcome) bool { return report.Encode(o) == nil })
		return
	}
	start := time.Now()
	sum := tally{t: t, shown: start}
	if *processesFlag == 1 {
		runSeeds(t, sum.add)
	} else {
		sum.share(*processesFlag)
	}
	sum.show(time.Since(start))
}

// outcome is the result of one seed.
type outcome struct {
	Seed      uint64
	Violation string // empty for none
	Simulated int64  // length of the run in simulated time
	Result    Result
}

// gcPercent makes garbage collections rare. A simulated cluster is small, and runs become a fifth faster.
const gcPercent = 800

func TestMain(m *testing.M) {
	debug.SetGCPercent(gcPercent)
	m.Run()
}

// runSeeds runs the seeds one after the other, until told returns false. told gets the subtest of the seed.
func runSeeds(t *testing.T, told func(*testing.T, outcome) (more bool)) {
	seed, more := firstSeed(), true
	for left := seedCount(); left > 0 && more; left-- {
		runCase(t, seed, func(t *testing.T) { more = told(t, outcomeOf(t, seed)) })
		seed += *stepFlag
	}
}

// outcomeOf runs a seed. Each hundredth seed runs twice, and both runs must be equal.
func outcomeOf(t *testing.T, seed uint64) outcome {
	cfg := FromSeed(seed)
	r := runSeed(t, cfg)
	if seed%100 == 0 && runSeed(t, cfg).Fingerprint != r.Fingerprint {
		r.Err = errors.Join(r.Err, fmt.Errorf("it is not deterministic\n%s", replayCommand(t, seed, fmt.Sprintf("-sim.first=%d -sim.seeds=1", seed))))
	}
	o := outcome{Seed: seed, Simulated: cfg.FaultTime + cfg.HealTime, Result: r}
	if r.Err != nil {
		o.Violation = r.Err.Error()
	}
	o.Result.Err, o.Result.Trace = nil, nil
	return o
}

// tally sums up the results of the seeds.
type tally struct {
	t     *testing.T
	shown time.Time // time of the last progress line

	mu                sync.Mutex
	seeds, violations int
	simulated         int64
	sum               Result
}

const (
	// manySeeds are enough to cross each boundary.
	manySeeds = 300
	// enoughViolations ends a run: more would say nothing new.
	enoughViolations = 5
	// showInterval is the time between two progress lines.
	showInterval = 30 * time.Second
)

// add adds the result of a seed, whose subtest is t. It prints a violation at once, because the run may be cut off.
func (y *tally) add(t *testing.T, o outcome) (more bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.seeds, y.simulated = y.seeds+1, y.simulated+o.Simulated
	if o.Violation != "" {
		y.violations++
		t.Errorf("seed %d: %s", o.Seed, o.Violation)
	}
	s, r := &y.sum, &o.Result
	for _, n := range []struct {
		sum *int
		one int
	}{
		{&s.Done, r.Done}, {&s.NotDone, r.NotDone}, {&s.Unknown, r.Unknown}, {&s.Refused, r.Refused}, {&s.Crashes, r.Crashes},
		{&s.Changed, r.Changed}, {&s.Damaged, r.Damaged}, {&s.Replaced, r.Replaced}, {&s.Watched, r.Watched}, {&s.Replies, r.Replies}, {&s.ClientEvents, r.ClientEvents},
		{&s.Allowed, r.Allowed}, {&s.Forbidden, r.Forbidden}, {&s.Restores, r.Restores}, {&s.Restored, r.Restored},
	} {
		*n.sum += n.one
	}
	for b := range r.Coverage {
		s.Coverage[b] += r.Coverage[b]
	}
	if time.Since(y.shown) >= showInterval {
		y.shown = time.Now()
		y.t.Logf("so far %d seeds, %d violations", y.seeds, y.violations)
	}
	return y.violations < enoughViolations
}

// share divides the seeds among several processes: with n processes, each takes every nth seed. One process can run
// only one cluster at a time, because raft's election jitter comes from a global source.
func (y *tally) share(processes int) {
	if processes == 0 {
		processes = runtime.NumCPU()
	}
	processes = min(processes, seedCount()) // -sim.seeds=0 would mean the default
	ctx, stop := context.WithCancel(y.t.Context())
	defer stop()
	var all sync.WaitGroup
	_, cases, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	for i := range processes {
		cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestSeeds$/"+cases, "-test.timeout=0", "-sim.report",
			fmt.Sprintf("-sim.first=%d", firstSeed()+uint64(i)**stepFlag), fmt.Sprintf("-sim.step=%d", uint64(processes)**stepFlag),
			fmt.Sprintf("-sim.seeds=%d", (seedCount()+processes-1-i)/processes))
		all.Go(func() {
			if err := y.follow(cmd, stop); err != nil && ctx.Err() == nil {
				y.t.Errorf("process %d of %d: %v", i+1, processes, err)
			}
		})
	}
	all.Wait()
}

// follow runs a process and adds the results of its seeds as they arrive. It calls enough when no more are needed.
func (y *tally) follow(cmd *exec.Cmd, enough func()) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &said, &said, []*os.File{w}
	err = cmd.Start()
	_ = w.Close() // the process has its own
	if err != nil {
		return err
	}
	reports := json.NewDecoder(r)
	for o := (outcome{}); reports.Decode(&o) == nil; o = (outcome{}) {
		runCase(y.t, o.Seed, func(t *testing.T) {
			if !y.add(t, o) {
				enough()
			}
		})
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w\n%s", err, &said)
	}
	return nil
}

func (y *tally) show(took time.Duration) {
	s, each := &y.sum, 1/took.Seconds()
	y.t.Logf("%d commands done, %d not done, %d unknown, %d refused by full disks; %d crashes; %d changes of members; %d events watched",
		s.Done, s.NotDone, s.Unknown, s.Refused, s.Crashes, s.Changed, s.Watched)
	y.t.Logf("%d data directories damaged, %d of these members refused and replaced", s.Damaged, s.Replaced)
	y.t.Logf("%d replies and %d events to ZooKeeper clients", s.Replies, s.ClientEvents)
	for b, n := range s.Coverage {
		y.t.Logf("%9d %s", n, boundaryNames[b])
	}
	if never := s.Coverage.never(); y.seeds >= manySeeds && len(never) > 0 {
		y.t.Errorf("%d seeds had nothing of these, so the simulator is blind there: %s", y.seeds, strings.Join(never, "; "))
	}
	y.t.Logf("%d restores, in %d transactions", s.Restores, s.Restored)
	y.t.Logf("%d calls of etcd's users allowed, %d forbidden", s.Allowed, s.Forbidden)
	y.t.Logf("%.1f seeds a second, %.0f simulated seconds a second", float64(y.seeds)*each, float64(y.simulated/second)*each)
	y.t.Logf("%d seeds, %d violations", y.seeds, y.violations)
}
