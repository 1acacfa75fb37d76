package sim

import (
	"flag"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var backupSeedsFlag = flag.Uint64("sim.backups", 60, "how many seeds TestBackups runs in its long form")

// withBackups draws the configuration of a cluster with archives and backups.
func withBackups(seed uint64) Config {
	cfg := withClients(seed)
	cfg.Backups = true
	return cfg
}

// TestBackups runs clusters that write backups, and restores random moments from them. Each fiftieth seed runs
// twice, and both runs must be equal.
func TestBackups(t *testing.T) {
	effort.Slow(t)
	var sum BackupCounts
	runs, violations := 0, 0
	for seed := range seeds(2, *backupSeedsFlag) {
		if *seedFlag == 0 {
			seed += firstSeed() - 1
		}
		runCase(t, seed, func(t *testing.T) {
			r := runSeed(t, withBackups(seed))
			if seed%50 == 0 && runSeed(t, withBackups(seed)).Backups != r.Backups {
				t.Errorf("seed %d is not deterministic\n%s", seed, replayCommand(t, seed))
			}
			runs++
			for i, n := range r.Backups {
				sum[i] += n
			}
			if r.Err != nil {
				t.Errorf("seed %d: %v", seed, r.Err)
				violations++
			}
		})
		if violations == enoughViolations {
			break
		}
	}
	for i, n := range sum {
		t.Logf("%6d %s", n, backupCountNames[i])
		if n == 0 && runs >= manySeeds && i != setBackUnnoticed {
			t.Errorf("%d seeds had no %s, so the simulator is blind there", runs, backupCountNames[i])
		}
	}
	t.Logf("%d seeds, %d violations", runs, violations)
}
