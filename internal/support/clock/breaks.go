package clock

import (
	"cmp"
	"time"
)

// Breaks makes a goroutine with long work leave its processor idle now and then. The zero value is ready.
//
// Go's scheduler polls the network, and takes goroutines from other processors, mostly when a processor is idle.
// runtime.Gosched does not make a processor idle, because the caller can run again at once. On a machine with few
// processors, the garbage collector occupies the remaining ones for 20 ms at a time. A small request passes through
// five goroutines, and could wait that long for each of them.
//
// Breaks uses the time of the operating system, because nothing but speed depends on it.
type Breaks struct {
	// WorkMax replaces workMax unless it is 0.
	WorkMax time.Duration

	since time.Time
}

const (
	// workMax is how long a goroutine works between two breaks.
	workMax = 4 * time.Millisecond
	// breakMin is how long a break takes at least. In an idle process on Linux, it takes a millisecond.
	breakMin = 50 * time.Microsecond
)

// MaybeTake sleeps briefly if workMax has passed since the last break, or since the first call. The caller must hold no
// lock that other goroutines wait for.
func (b *Breaks) MaybeTake() {
	switch {
	case b.since.IsZero():
	case time.Since(b.since) > cmp.Or(b.WorkMax, workMax):
		time.Sleep(breakMin)
	default:
		return
	}
	b.since = time.Now()
}
