package telemetry

import (
	"slices"
	"sync"
	"time"
)

// Latest has the latest durations of something. It shows how long that takes at present, which a Summary of all
// durations does not show. The zero value is ready.
type Latest struct {
	mu    sync.Mutex
	ring  [latestCount]latestOne
	count int
	slow  time.Time // when the last slow one ended
}

type latestOne struct {
	at   time.Time
	took time.Duration
}

const (
	// latestCount is how many durations count. Five slow ones change the median.
	latestCount = 9
	// latestAge is how long a duration counts. Without it, a member that writes nothing would show an old problem.
	latestAge = 5 * time.Minute
	// latestSlow is what counts as slow, as in the alert OkapiDiskSlow.
	latestSlow = 500 * time.Millisecond
)

// Observe adds a duration in seconds. With this method, a Latest is an observer of Prometheus.
func (l *Latest) Observe(seconds float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := latestOne{time.Now(), time.Duration(seconds * float64(time.Second))}
	l.ring[l.count%latestCount] = one
	if l.count++; one.took > latestSlow {
		l.slow = one.at
	}
}

// LastSlow returns when something last took more than half a second. It is zero if that has never happened.
func (l *Latest) LastSlow() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.slow
}

// Median returns the median of the latest durations. It is 0 if there are too few.
func (l *Latest) Median() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []time.Duration
	for _, one := range l.ring[:min(l.count, latestCount)] {
		if time.Since(one.at) < latestAge {
			all = append(all, one.took)
		}
	}
	if len(all) <= latestCount/2 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}
