package telemetry

import (
	"testing"
	"time"
)

func TestCountsSince(t *testing.T) {
	var s Summary
	var first, second, third, between, afterReset Counts
	s.Add(time.Second)
	first.Add(&s)
	for i := range 100 {
		s.Add(time.Duration(i) * 40 * time.Microsecond)
	}
	second.Add(&s)
	between.AddSince(&first, &second)
	if between.Count != 100 || between.Mean() != 1980*time.Microsecond || between.Quantile(0.5) != 2*time.Millisecond || between.Quantile(0.99).Round(time.Microsecond) != 3960*time.Microsecond {
		t.Errorf("%d durations, mean %v, median %v, 99th percentile %v", between.Count, between.Mean(), between.Quantile(0.5), between.Quantile(0.99))
	}
	s.Reset()
	s.Add(time.Minute)
	third.Add(&s)
	if afterReset.AddSince(&second, &third); afterReset != third {
		t.Errorf("after a reset: %d durations of %v together, want 1 of a minute", afterReset.Count, afterReset.Total)
	}
	if none := (Counts{}); none.Mean() != 0 || none.Quantile(0.5) != 0 {
		t.Errorf("without durations: mean %v, median %v", none.Mean(), none.Quantile(0.5))
	}
}
