package telemetry

import (
	"cmp"
	"sync"
	"time"
)

// lineLimitPeriod is the default of LineLimit.Period.
const lineLimitPeriod = time.Minute

// LineLimit limits a line of the log that clients can cause as often as they like. The line is written once in each
// period, with the number of times since the last one. The zero value is ready. It is safe for concurrent use.
type LineLimit struct {
	// Period is the shortest time between two lines. 0 stands for a minute.
	Period time.Duration

	mu sync.Mutex
	// unlogged is the number of times that were not logged yet. silentUntil is the time until which nothing is logged.
	unlogged    int
	silentUntil time.Time
}

// Happened counts one more time. It returns the number to log now, or 0 if no line should be written.
func (s *LineLimit) Happened(now time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unlogged++
	if now.Before(s.silentUntil) {
		return 0
	}
	told := s.unlogged
	s.unlogged, s.silentUntil = 0, now.Add(cmp.Or(s.Period, lineLimitPeriod))
	return told
}
