package etcd

import (
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// measure measures how long a stream takes to send something. Reading the clock costs as much as sending a small event.
// So it only measures after two of 16 pauses. The first two are the answer to a new watch, and its first events.
type measure struct {
	pauses int
	into   *telemetry.Summary // for what was sent; nil if nothing was
	events int                // number of sent events
}

// Of every measurePauses pauses, the first measuredPauses are measured.
const (
	measurePauses  = 16
	measuredPauses = 2
)

// begin returns the time when sending starts; zero if it is not measured.
func (m *measure) begin(c clock.Clock) (began time.Time) {
	if m.into, m.events = nil, 0; m.pauses%measurePauses < measuredPauses {
		began = c.Now()
	}
	m.pauses++
	return began
}

// end records the time since begin.
func (m *measure) end(w *watchServer, began time.Time) {
	if began.IsZero() || m.into == nil {
		return
	}
	took := w.clock.Now().Sub(began)
	m.into.Add(took)
	if m.events > 0 {
		w.sends.Event.Add(took / time.Duration(m.events))
	}
}

// sending counts events just before they are sent.
func (s *watchSender) sending(events int) {
	s.server.sent.Add(int64(events))
	s.measure.into, s.measure.events = &s.server.sends.Events, events
}
