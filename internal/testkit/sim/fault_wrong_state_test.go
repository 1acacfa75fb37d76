package sim

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestWrongState checks that a member with a wrong state, leader or not, is repaired, although it crashes again and
// again meanwhile. Nothing else may suffer.
func TestWrongState(t *testing.T) {
	effort.Slow(t)
	runs, repairs, crashes := 0, 0, 0
	for seed := range seeds(1, 40) {
		runs++
		var victim *node
		cfg := calm(seed, 3+2*int(seed%2), func(w *World) {
			w.after(5*second, func() {
				victim = w.leader()
				if seed%3 != 0 {
					victim = w.nodes[victim.id%uint64(len(w.nodes))]
				}
				victim.wrong.on = true
			})
			for range 12 {
				w.after(w.between(5*second, 12*second), func() {
					if victim.up && (victim.wrong.on || victim.wrong.detected) {
						victim.crashFor(w.between(0, 500*millisecond))
					}
				})
			}
		})
		cfg.FaultTime, cfg.Survive = 20*second, 0.5
		r := runSeed(t, shortened(cfg))
		if r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}
		repairs += victim.wrong.repairs
		crashes += r.Crashes
	}
	if repairs < runs || crashes == 0 {
		t.Errorf("%d members of %d were mended, with %d crashes", repairs, runs, crashes)
	}
	t.Logf("%d members were mended, with %d crashes on the way", repairs, crashes)
}
