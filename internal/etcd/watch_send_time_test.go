package etcd

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// slowClock advances by a second each time it is read.
type slowClock struct {
	clock.Real
	now time.Time
}

// Now implements clock.Clock.
func (c *slowClock) Now() time.Time {
	c.now = c.now.Add(time.Second)
	return c.now
}

// A stream measures its sends after the first two pauses, and then after two of every 16, if something was sent.
func TestMeasureOfSending(t *testing.T) {
	c := &slowClock{now: time.Unix(1_700_000_000, 0)}
	s := &watchSender{watchStream: &watchStream{server: &watchServer{clock: c}}}
	w := s.server
	for pause := range 2 * measurePauses {
		began := s.measure.begin(c)
		if pause != 1 {
			s.sending(4)
		}
		s.measure.end(w, began)
	}
	if n, took := w.sends.Events.Count(), w.sends.Event.Max(); n != 3 || took != time.Second/4 || w.sent.Load() != 4*(2*measurePauses-1) {
		t.Errorf("%d times were measured, %v for each event, of %d; want 3, 250ms, %d", n, took, w.sent.Load(), 4*(2*measurePauses-1))
	}
}
