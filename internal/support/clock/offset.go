package clock

import (
	"sync/atomic"
	"time"
)

// Offset is the time that a test has skipped on a clock that also runs by itself. The zero value is no time, and so is
// a nil Offset. It is safe for concurrent use.
type Offset struct{ total atomic.Int64 }

// Add skips d more, and returns the new total.
func (o *Offset) Add(d time.Duration) time.Duration { return time.Duration(o.total.Add(int64(d))) }

// Get returns the total.
func (o *Offset) Get() time.Duration {
	if o == nil {
		return 0
	}
	return time.Duration(o.total.Load())
}

// Shifted is a Clock plus an Offset. Its timers are those of the Clock.
type Shifted struct {
	Clock
	Offset *Offset
}

// Now implements Clock.
func (s Shifted) Now() time.Time { return s.Clock.Now().Add(s.Offset.Get()) }
