package sim

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// runCase runs the checks of a seed as a subtest with its number. So -run can select the seed, and the gate repeats
// only the one that has failed in a full run.
func runCase(t *testing.T, seed uint64, check func(*testing.T)) { t.Run(fmt.Sprint(seed), check) }

// runSeed runs one seed. Raft's election jitter is drawn from the seed too. If the run fails, its error ends with the
// command that runs the seed again; see replayCommand for flags. With -sim.seed it prints the events.
func runSeed(t *testing.T, cfg Config, flags ...string) (r Result) {
	t.Run(fmt.Sprintf("seed%d", cfg.Seed), func(t *testing.T) {
		cryptotest.SetGlobalRandom(t, cfg.Seed)
		r = Run(cfg)
	})
	if r.Err != nil {
		r.Err = fmt.Errorf("%w\n%s", r.Err, replayCommand(t, cfg.Seed, flags...))
	}
	for _, line := range r.Trace {
		if *seedFlag != 0 {
			t.Log(line)
		}
	}
	return r
}

// replayCommand returns the command that runs a seed of a test again. flags select the seed; without any, -sim.seed
// does.
func replayCommand(t *testing.T, seed uint64, flags ...string) string {
	if len(flags) == 0 {
		flags = []string{fmt.Sprintf("-sim.seed=%d", seed)}
	}
	test := strings.ReplaceAll(t.Name(), "/", "$/^")
	return fmt.Sprintf("to run it again: go test ./internal/testkit/sim -v -run '^%s$' %s", test, strings.Join(flags, " "))
}

// seeds returns the seeds of a test, or only the one in -sim.seed.
func seeds(slice, whole uint64) iter.Seq[uint64] {
	if *seedFlag != 0 {
		return slices.Values([]uint64{*seedFlag})
	}
	return effort.Seeds(slice, whole)
}

// TestReplayCommand checks that the error of a failed run ends with the command that runs the seed again, and that
// tests run only the seed that this command names.
func TestReplayCommand(t *testing.T) {
	for name, script := range map[string]func(*World){
		"violation":            func(w *World) { w.fail("on purpose") },
		"panic in an event":    func(w *World) { w.after(0, func() { panic("on purpose") }) },
		"panic between events": func(*World) { panic("on purpose") },
	} {
		const want = "\nto run it again: go test ./internal/testkit/sim -v -run '^TestReplayCommand$' -sim.seed=7"
		if r := runSeed(t, calm(7, 1, script)); r.Err == nil || !strings.HasSuffix(r.Err.Error(), want) {
			t.Errorf("%s: the error is %v, and does not end with %s", name, r.Err, want)
		}
	}
	defer func(before uint64) { *seedFlag = before }(*seedFlag)
	*seedFlag = 7
	if got := slices.Collect(seeds(2, 5)); !slices.Equal(got, []uint64{7}) {
		t.Errorf("with -sim.seed=7 a test runs the seeds %d", got)
	}
}

// corpus has the seeds that once found a defect, of the product or of a checker. A seed draws other events after each
// change to the simulator, so each defect of the product also has a test of its own.
var corpus = []uint64{
	45, 305, 380, 386, 427, 434, 568, 1118, 1366, 1950, 2067, 2340, 2957, 3045, 3340, 3836, 4026, 4467, 4620, 4792, 6158, 6335, 6488, 6528, 7091, 7094, 7255, 7711, 8519, 9538, 11839, 14615, 24752, 26721, 28462,
}

// TestCorpus runs the seeds of the corpus again.
func TestCorpus(t *testing.T) {
	for seed := range seeds(1, uint64(len(corpus))) {
		if *seedFlag == 0 {
			seed = corpus[seed-1]
		}
		cfg := withClients(seed)
		cfg.Beginning = StartData{}
		if r := runSeed(t, cfg); r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}
	}
}

// TestStrangers runs clusters whose founders have different names for each other. All must reach the same state, and
// raft and the state must have the same members after another one joins.
func TestStrangers(t *testing.T) {
	for seed := range seeds(1, 20) {
		cfg := withClients(seed)
		cfg.DifferentNames, cfg.EarlyMembers = true, 1
		if r := runSeed(t, cfg); r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}
	}
}

// TestPlantedBugs checks that every planted bug is caught. Some need more seeds than a short run has. StaleTouch is for
// TestSilentMember: finding it needs a member that is cut off for some seconds while its clients die, and the nemesis
// hardly ever does that.
func TestPlantedBugs(t *testing.T) {
	effort.Slow(t)
	for name, bug := range Bugs {
		if bug == StaleTouch {
			continue
		}
		t.Run(name, func(t *testing.T) {
			// OKAPI_DRAW does not count here: other seeds could miss a bug, and would show no defect of the product.
			first, limit := max(*firstFlag, 1), effort.Pick[uint64](1, 400)
			for seed := first; seed < first+limit; seed++ {
				cfg := FromSeed(seed)
				cfg.Bug = bug
				if r := runSeed(t, cfg, fmt.Sprintf("-sim.first=%d", seed)); r.Err != nil {
					t.Logf("caught by seed %d: %.200s", seed, r.Err.Error())
					return
				}
			}
			if !effort.Long() {
				t.Skipf("not caught in %d seeds, which are too few to tell: make long", limit)
			}
			t.Fatalf("not caught in %d seeds", limit)
		})
	}
}

// TestLinearizable checks the checker: it must find a stale read, and accept an unknown write that explains a read.
func TestLinearizable(t *testing.T) {
	write := func(value string, call, answer int64, known bool) access {
		return access{key: "k", write: true, value: value, call: call, answer: answer, known: known}
	}
	read := func(value string, call, answer int64) access {
		return access{key: "k", value: value, call: call, answer: answer, known: true}
	}
	for _, c := range []struct {
		name     string
		accesses []access
		legal    bool
	}{
		{"read of the last write", []access{write("a", 1, 2, true), read("a", 3, 4)}, true},
		{"stale read", []access{write("a", 1, 2, true), write("b", 3, 4, true), read("a", 5, 6)}, false},
		{"read during the write", []access{write("a", 1, 2, true), write("b", 3, 9, true), read("a", 5, 6)}, true},
		{"reads that go back", []access{write("a", 1, 2, true), write("b", 3, 9, true), read("b", 4, 5), read("a", 6, 7)}, false},
		{"late unknown write", []access{write("a", 1, 2, true), write("b", 3, 4, false), read("a", 5, 6), read("b", 7, 8)}, true},
		{"value from nowhere", []access{read("x", 1, 2)}, false},
	} {
		w := &World{}
		(&registers{w, c.accesses}).linearizable()
		if legal := w.failure == nil; legal != c.legal {
			t.Errorf("%s: legal %v, want %v", c.name, legal, c.legal)
		}
	}
}
