package clock

import (
	"sync"
	"time"
)

// Manual is a clock that moves only when Advance is called. NewManual makes one.
type Manual struct {
	mu sync.Mutex
	// now never goes back.
	now time.Time
	// waiting has the timers that have not fired yet, in the order in which they were started. Timers with the same
	// deadline fire in this order.
	waiting []*manualTimer
}

// NewManual returns a clock that shows start.
func NewManual(start time.Time) *Manual { return &Manual{now: start} }

// Now implements Clock.
func (m *Manual) Now() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// NewTimer implements Clock.
func (m *Manual) NewTimer(d time.Duration) Timer {
	t := &manualTimer{clock: m, fired: make(chan time.Time, 1)}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.startLocked(t, d)
	return t
}

// Advance moves the clock by d and fires every timer that becomes due, in the order of the deadlines. Each timer
// receives its own deadline as the time of firing. A negative d counts as 0.
func (m *Manual) Advance(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := m.now.Add(max(d, 0))
	for {
		next := m.earliestLocked()
		if next == nil || next.deadline.After(end) {
			break
		}
		m.now = next.deadline
		m.removeLocked(next)
		next.fired <- m.now
	}
	m.now = end
}

// Waiting returns the number of timers that have not fired yet. A test can use it to advance the clock only after the
// code under test has started to wait.
func (m *Manual) Waiting() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.waiting)
}

func (m *Manual) startLocked(t *manualTimer, d time.Duration) {
	if d <= 0 {
		t.fired <- m.now
		return
	}
	t.deadline = m.now.Add(d)
	m.waiting = append(m.waiting, t)
}

func (m *Manual) earliestLocked() *manualTimer {
	var first *manualTimer
	for _, t := range m.waiting {
		if first == nil || t.deadline.Before(first.deadline) {
			first = t
		}
	}
	return first
}

// removeLocked reports whether t was waiting.
func (m *Manual) removeLocked(t *manualTimer) bool {
	for i, w := range m.waiting {
		if w == t {
			m.waiting = append(m.waiting[:i], m.waiting[i+1:]...)
			return true
		}
	}
	return false
}

// manualTimer is a Timer of a Manual clock. The clock's mutex guards its fields.
type manualTimer struct {
	clock    *Manual
	deadline time.Time
	fired    chan time.Time
}

// C implements Timer.
func (t *manualTimer) C() <-chan time.Time { return t.fired }

// Stop implements Timer.
func (t *manualTimer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	return t.stopLocked()
}

// Reset implements Timer.
func (t *manualTimer) Reset(d time.Duration) bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	waiting := t.stopLocked()
	t.clock.startLocked(t, d)
	return waiting
}

func (t *manualTimer) stopLocked() bool {
	waiting := t.clock.removeLocked(t)
	select {
	case <-t.fired:
	default:
	}
	return waiting
}
