package telemetry

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestLatest: a few slow syncs in a row show, however many fast ones there were before. A single slow one does not, and
// old ones do not.
func TestLatest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Latest
		for _, step := range []struct {
			took   float64
			number int
			pause  time.Duration
			want   time.Duration
		}{
			{0.7, 4, 0, 0}, {0.001, 10_000, 0, time.Millisecond}, {0.7, 4, 0, time.Millisecond}, {0.7, 1, 0, 700 * time.Millisecond},
			{0.002, 5, 0, 2 * time.Millisecond}, {0.7, 9, latestAge, 0},
		} {
			for range step.number {
				l.Observe(step.took)
			}
			time.Sleep(step.pause) // virtual time
			if got := l.Median(); got != step.want {
				t.Errorf("after %+v: %v", step, got)
			}
		}
	})
}

// TestLastSlow: the time of the last slow sync stays, and fast ones do not change it.
func TestLastSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Latest
		if l.Observe(0.5); !l.LastSlow().IsZero() {
			t.Error("half a second counts as slow")
		}
		l.Observe(0.501)
		at := time.Now()
		time.Sleep(time.Hour) // virtual time
		if l.Observe(0.001); !l.LastSlow().Equal(at) {
			t.Errorf("the last slow one was at %v, want %v", l.LastSlow(), at)
		}
	})
}
