// Package clock is the interface through which okapi reads the time and waits.
//
// Production code gets the Real clock. Tests and the simulator use a Manual one: they decide when time passes, so
// nothing has to sleep. The state machine has no clock. It gets its time with the log entries.
package clock

import "time"

// Clock tells the time and makes timers. Implementations are safe for concurrent use.
type Clock interface {
	// Now returns the current time. With Real, the difference between two results is monotonic: a change of the
	// system's date does not affect it.
	Now() time.Time
	// NewTimer makes a timer that fires once, after d. If d is 0 or negative, it fires at once. Stop a timer that is no
	// longer needed.
	NewTimer(d time.Duration) Timer
}

// Timer fires once on its channel, and again after each Reset. A Timer belongs to one goroutine.
type Timer interface {
	// C returns the channel that receives the time of firing. Its buffer holds one value. After Stop or Reset, no old
	// value is left in it.
	C() <-chan time.Time
	// Stop keeps the timer from firing. It reports whether the timer was still waiting.
	Stop() bool
	// Reset starts the timer again with d, whether it was waiting, stopped or has fired. It reports whether the timer
	// was still waiting.
	Reset(d time.Duration) bool
}

// Aligned returns a duration between 0.5 and 1.5 times d that ends at a multiple of d on the clock. So timers for
// regular work fire together if one interval is a multiple of the other. That matters in an idle process, where a
// wake-up costs far more than such work.
func Aligned(now time.Time, d time.Duration) time.Duration { return now.Add(d).Round(d).Sub(now) }

// Real is the clock of the operating system. The zero value is ready.
type Real struct{}

// Now implements Clock.
func (Real) Now() time.Time { return time.Now() }

// NewTimer implements Clock.
func (Real) NewTimer(d time.Duration) Timer { return realTimer{time.NewTimer(d)} }

// realTimer adapts time.Timer. Since Go 1.23 its channel keeps no old value after Stop or Reset, which Timer.C
// promises.
type realTimer struct{ timer *time.Timer }

// C implements Timer.
func (t realTimer) C() <-chan time.Time { return t.timer.C }

// Stop implements Timer.
func (t realTimer) Stop() bool { return t.timer.Stop() }

// Reset implements Timer.
func (t realTimer) Reset(d time.Duration) bool { return t.timer.Reset(d) }
