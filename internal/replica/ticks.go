package replica

import (
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// tickTimer times the ticks. No tick is shorter than it should be. A time.Ticker would make short ones: after a pause
// it gives one tick for the missed time, and the next one when it is due by the old count. A lease that is renewed
// between the two, and whose TTL is counted in ticks, would expire too early. So a tick begins when everything before
// it has been processed.
type tickTimer struct {
	timer  clock.Timer
	length time.Duration
	last   time.Time // when the last tick ended; zero before the first one
}

// late notes the end of a tick. It tells whether the tick ended too late, by more than its length. Then the heartbeat
// of a leader is late too.
func (p *tickTimer) late(now time.Time) bool {
	late := !p.last.IsZero() && now.Sub(p.last) > 2*p.length
	p.last = now
	return late
}

// restart begins the next tick.
func (p *tickTimer) restart() { p.timer.Reset(p.length) }

func newTickTimer(c clock.Clock, tickMS int64) *tickTimer {
	length := time.Duration(tickMS) * time.Millisecond
	return &tickTimer{timer: c.NewTimer(length), length: length}
}
