package clock

import "time"

// Breaks makes a goroutine with long work leave its processor idle now and then. The zero value is ready.
//
// Go's scheduler looks at the network, and at the goroutines that wait for other processors, mostly when a processor is
// idle. runtime.Gosched does not make it so, because the caller can run again at once. On a machine with few
// processors, the garbage collector holds the others for 20 ms at a time. A small request passes through five
// goroutines, and could wait that long for each of them.
//
// It uses the time of the operating system, because nothing but speed depends on it.
type Breaks struct{ since time.Time }

const (
	// workMax is how long a goroutine works between two breaks.
	workMax = 4 * time.Millisecond
	// breakMin is how long a break takes at least. If nothing else happens, Linux makes it a millisecond.
	breakMin = 50 * time.Microsecond
)

// MaybeTake takes a break if the last one, or the first call, was long ago. Hold no lock that others wait for.
func (b *Breaks) MaybeTake() {
	switch {
	case b.since.IsZero():
	case time.Since(b.since) > workMax:
		time.Sleep(breakMin)
	default:
		return
	}
	b.since = time.Now()
}
