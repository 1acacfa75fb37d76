package load

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestHistogram compares quantiles of random times with the sorted list. They may differ by the width of a step.
func TestHistogram(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var halves [2]Histogram
	var all []time.Duration
	for i := range 10_000 {
		d := time.Duration(1) << random.IntN(36)
		d += time.Duration(random.Int64N(int64(d)))
		halves[i%2].Add(d)
		all = append(all, d)
	}
	halves[0].Merge(&halves[1])
	slices.Sort(all)
	for _, share := range []float64{0, 0.001, 0.25, 0.5, 0.99, 0.999, 1} {
		want := all[min(int(share*float64(len(all))), len(all)-1)]
		if got := halves[0].Quantile(share); got < want || got > want+want/steps+1 {
			t.Errorf("%v of the times are at most %v, want %v", share, got, want)
		}
	}
	if got, want := halves[0].Longest(), all[len(all)-1]; got != want || halves[0].Count() != 10_000 {
		t.Errorf("the longest of %d is %v, want %v of 10000", halves[0].Count(), got, want)
	}
}

// TestNegativeDuration: a clock that goes back counts as no time.
func TestNegativeDuration(t *testing.T) {
	var h Histogram
	h.Add(-time.Second)
	if h.Count() != 1 || h.Mean() != 0 || h.Quantile(1) != 0 {
		t.Errorf("%d durations, with a mean of %v", h.Count(), h.Mean())
	}
}
