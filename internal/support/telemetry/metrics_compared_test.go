package telemetry

import "testing"

// TestCompared: a comparison that finds different data is also in ZooKeeper's metric for this.
func TestCompared(t *testing.T) {
	for result, want := range map[string]int64{"same": 0, "outvoted": 1, "divided": 1} {
		m := NewMetrics(Labels{MemberID: 1})
		if m.Compared(result); m.mismatches.Load() != want {
			t.Errorf("after a comparison that was %s, %d mismatches are counted, want %d", result, m.mismatches.Load(), want)
		}
	}
}
