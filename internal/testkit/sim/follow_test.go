package sim

import (
	"testing"
)

// TestFollow runs clusters that follow other servers, take over from them, and give the data back. So do some of the
// runs of TestSeeds.
func TestFollow(t *testing.T) {
	var sum Coverage
	for seed := range seeds(1, 300) {
		cfg := withClients(seed)
		cfg.follow()
		r := runSeed(t, cfg)
		if r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}
		for b := range sum {
			sum[b] += r.Coverage[b]
		}
	}
	for b := followedAgain; b <= keptData; b++ {
		t.Logf("%6d %s", sum[b], boundaryNames[b])
	}
}
