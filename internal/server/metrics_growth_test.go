package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// TestGrowthIsRecordedHourly: a member records the sizes of its data when it begins to serve, and then every hour.
func TestGrowthIsRecordedHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := assembled(t, load(t, "data-dir=/data", "listen-peer-urls=http://127.0.0.1:3"), nil)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- m.runSampling(ctx) }()
		for hour := range 4 {
			synctest.Wait()
			if n := len(m.growth.sizes); n != hour+1 || m.growth.oldest().time.Unix() != 1_700_000_000 || m.growth.oldest().sizes.Tree == 0 {
				t.Errorf("after %d hours it has %d sizes, the first %+v", hour, n, m.growth.oldest())
			}
			m.Clock.(*clock.Manual).Advance(growthInterval)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// TestGrowth: the sizes of the data are compared with those of a day ago, or of the start.
func TestGrowth(t *testing.T) {
	var g growth
	if !g.oldest().time.IsZero() {
		t.Error("something was noted before the first look")
	}
	start := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for hour := range 40 {
		now := start.Add(time.Duration(hour) * growthInterval)
		g.note(sizesAt{now, state.Sizes{Plain: int64(hour)}})
		want := max(0, hour-24)
		if old := g.oldest(); old.sizes.Plain != int64(want) || now.Sub(old.time) != time.Duration(hour-want)*time.Hour {
			t.Errorf("after %d hours, the room is compared with that of hour %d, want hour %d", hour, old.sizes.Plain, want)
		}
	}
}
