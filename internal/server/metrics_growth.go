package server

import (
	"context"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// growth has the sizes of the data in the last day, to tell when a quota will be full.
type growth struct {
	mu    sync.Mutex
	sizes []sizesAt // oldest first
}

// sizesAt are the sizes of the data at one moment.
type sizesAt struct {
	time  time.Time
	sizes state.Sizes
}

const (
	growthInterval = time.Hour
	growthSizesMax = 25 // one for each hour of a day, and one for its end
)

// runSampling records the load of the member every ten seconds, and the sizes of the data every hour.
func (m *member) runSampling(ctx context.Context) error {
	timer := m.Clock.NewTimer(timeline.SampleInterval)
	defer timer.Stop()
	counts := m.countLoad()
	var alarms []string
	for due := counts.time; ; counts = m.sampleRates(counts) {
		alarms = m.noteAlarms(alarms)
		if !counts.time.Before(due) {
			var now state.Sizes
			m.replica.Store().Read(func(v state.View) { now = v.Sizes() })
			m.growth.note(sizesAt{counts.time, now})
			due = counts.time.Add(growthInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C():
			timer.Reset(timeline.SampleInterval)
		}
	}
}

func (g *growth) note(now sizesAt) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sizes = append(g.sizes, now); len(g.sizes) > growthSizesMax {
		g.sizes = g.sizes[1:]
	}
}

// oldest returns the sizes of a day ago, or the first ones after the start. The time is zero if there are none.
func (g *growth) oldest() sizesAt {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.sizes) == 0 {
		return sizesAt{}
	}
	return g.sizes[0]
}
