package mutants

import (
	"slices"
	"sync/atomic"
	"testing"
)

// The gate must catch gateCaughtMin of gateSample mutants.
const gateSample, gateCaughtMin = 20, 18

// TestGateProtects draws mutants on durability, consensus, permissions and released formats. The gate must catch nearly
// all of them, and the full run the others. Only the checker that a mutant names counts, although other tests of the
// gate may catch it too.
func TestGateProtects(t *testing.T) {
	if !*runFlag {
		t.Skip("dev/show gate-protects")
	}
	all, err := readAll()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range all {
		if m.area != "other" {
			names = append(names, m.name)
		}
	}
	drawn := draw(names, gateSample)
	gate, full := newBench(t), newBench(t)
	gate.gate = true
	var byGate, byFull atomic.Int32
	t.Run("all", func(t *testing.T) {
		for _, m := range slices.DeleteFunc(all, func(m *mutant) bool { return !slices.Contains(drawn, m.name) }) {
			t.Run(m.name, func(t *testing.T) {
				t.Parallel()
				v := gate.run(m)
				if v.caught {
					byGate.Add(1)
				} else if v.err == nil {
					t.Logf("the gate misses %s: %s", m.name, v.how)
					v = full.run(m)
				}
				if report(t, m.name, v).caught {
					byFull.Add(1)
				}
			})
		}
	})
	t.Logf("of %d mutants, drawn from %d, the gate catches %d and the full run %d", len(drawn), len(names), byGate.Load(), byFull.Load())
	if byGate.Load() < gateCaughtMin {
		t.Errorf("the gate must catch at least %d", gateCaughtMin)
	}
}
