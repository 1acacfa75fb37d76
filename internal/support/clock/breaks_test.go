package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBreaks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Breaks
		for i, step := range []struct{ work, want time.Duration }{
			{time.Hour, 0}, {workMax / 2, 0}, {workMax, breakMin}, {workMax / 2, 0}, {workMax, breakMin},
		} {
			time.Sleep(step.work)
			began := time.Now()
			if b.MaybeTake(); time.Since(began) != step.want {
				t.Errorf("step %d: a break of %v, want %v", i, time.Since(began), step.want)
			}
		}
	})
}
