package differential

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

// stepsPerScript is the length of a script. Each script has new servers.
const stepsPerScript = 1000

// differencesMax is how many scripts may fail before the test ends.
const differencesMax = 3

// TestDifferential runs scripts against okapi and etcd. Services that okapi lacks are skipped, unless the environment
// asks for all.
func TestDifferential(t *testing.T) {
	differential(t, newOkapi, cmp.Or(*opsFlag, effort.Pick(2000, 5000)))
}

// TestEtcdWithItself runs scripts against two real etcds. They can differ only by chance, so if there is a difference,
// the comparison is wrong.
func TestEtcdWithItself(t *testing.T) {
	differential(t, func(t testing.TB, _ uint64) *side { return newEtcd(t, "other etcd") }, *selfOpsFlag)
}

// differential runs scripts against etcd and another server, with this many operations in total.
func differential(t *testing.T, subject func(testing.TB, uint64) *side, operations int) {
	harness.RequireEtcd(t, tools)
	total := newTally()
	differences, seed := 0, seedFlag()
	for ; total.operations < operations && differences < differencesMax; seed++ {
		s := newScript(seed, min(stepsPerScript, operations-total.operations))
		try := func(s script) *difference { return runScript(t, subject, s, total) }
		if d := try(s); d != nil {
			differences++
			report(t, s, d, subject)
		}
	}
	total.print(t)
	t.Logf("seeds %d to %d: %d operations, %d restarts, %d backups, %d events of watches, %d differences",
		seedFlag(), seed-1, total.operations, total.restarts, total.restores, total.received["watch event"], differences)
}

// print prints the operations and their results.
func (c *tally) print(t *testing.T) {
	for _, k := range kinds {
		t.Logf("%7d  %s", c.kinds[k.name], k.name)
	}
	for _, text := range sortedKeys(c.refused) {
		t.Logf("%7d  refused by both: %s", c.refused[text], text)
	}
	for _, what := range sortedKeys(c.received) {
		t.Logf("%7d  received from both: %s", c.received[what], what)
	}
	for _, e := range explanations {
		what := fmt.Sprintf("%7d  explained:", c.explained[e.name])
		if e.same == nil {
			what = "         kept away from:"
		}
		t.Logf("%s %s (%s: %s)", what, e.name, e.proof, e.why)
	}
}

// runScript runs a script on fresh servers.
func runScript(t *testing.T, subject func(testing.TB, uint64) *side, s script, total *tally) (d *difference) {
	t.Run(fmt.Sprintf("seed=%d", s.seed), func(t *testing.T) {
		r := &run{t: t, reference: newEtcd(t, "etcd"), subject: subject(t, s.seed), script: s, tally: total}
		d = r.do()
	})
	return d
}

// The time limits for shrinking a script, and for a call meanwhile. Each attempt may wait for events that do not come.
const (
	shrinkTime        = 3 * time.Minute
	shrinkCallTimeout = 10 * time.Second
)

// report shrinks a script that has found a difference, and prints it.
func report(t *testing.T, s script, d *difference, subject func(testing.TB, uint64) *side) {
	t.Helper()
	// The counts of these attempts are dropped.
	ignored := newTally()
	defer func(usual time.Duration) { callTimeout = usual }(callTimeout)
	callTimeout = shrinkCallTimeout
	deadline := time.Now().Add(shrinkTime)
	small, last := shrink(s, d, *shrinkFlag, func(s script) *difference {
		if time.Now().After(deadline) {
			return nil
		}
		return runScript(t, subject, s, ignored)
	})
	t.Errorf("seed %d, step %d of %d:\n%s\n\nleft after shrinking are %d steps:\n%s\n\n%s\n\nreplay: go test ./differential -run '^%s$' -seed %d -ops %d -self-ops %d",
		s.seed, d.step, len(s.steps), d.text, len(small.steps), strings.Join(last.trace, "\n"), last.text, t.Name(), s.seed, len(s.steps), len(s.steps))
}
