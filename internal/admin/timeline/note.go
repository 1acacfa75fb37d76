package timeline

import (
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

const (
	// windowTime is how long repeats of an event are counted as one.
	windowTime = time.Minute
	// windowEventsMax is how many events with one text a window has. The last one counts all further cases.
	windowEventsMax = 30
	// subjectsMax limits the subjects that a window counts apart.
	subjectsMax = 1000
	detailsMax  = 8
)

// Case is one occurrence of an event.
type Case struct {
	// Severity and Text are those of api.Event. Text is a constant, and has no names or values.
	Severity, Text string
	// Subject says which cases are counted together, such as those of one client.
	Subject string
	// CountMin is how many cases in a minute make an event. 0 is one.
	CountMin int
	// Weight says how bad the case is. The event has the details of the worst one.
	Weight int64
	// Details are names and values in turn. Empty values are left out.
	Details []string
}

// window counts the cases with one text for a minute.
type window struct {
	began    time.Time
	subjects map[string]*tally
	events   int
	// rest counts the cases for which there is no space.
	rest tally
}

func (w *window) isOver(now time.Time) bool { return now.Sub(w.began) >= windowTime }

// tally counts the cases of one subject. The time of its event is zero until there are enough.
type tally struct {
	event  api.Event
	weight int64
}

// Note records a case that this member has seen.
func (t *Timeline) Note(c Case) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	w := t.windows[c.Text]
	if w == nil || w.isOver(now) {
		w = &window{began: now, subjects: map[string]*tally{}}
		t.windows[c.Text] = w
	}
	one := w.tallyOf(c.Subject)
	e := &one.event
	if e.Count++; e.Count < c.CountMin {
		return
	}
	if e.Time.IsZero() || c.Weight > one.weight {
		e.Details, one.weight = detailsOf(c.Details), c.Weight
		if one == &w.rest {
			e.Details["sources"] = "several"
		}
	}
	if e.Time.IsZero() {
		e.Time, e.Member, e.Severity, e.Text = t.uniqueTimeLocked(now), t.self, c.Severity, c.Text
		w.events++
	}
	t.mergeEventLocked(*e)
}

func (w *window) tallyOf(subject string) *tally {
	one, isFull := w.subjects[subject], w.events >= windowEventsMax-1
	switch {
	case one != nil && (!isFull || !one.event.Time.IsZero()):
		return one
	case isFull || len(w.subjects) >= subjectsMax:
		return &w.rest
	}
	one = new(tally)
	w.subjects[strings.Clone(subject)] = one
	return one
}

// uniqueTimeLocked returns the time of a new event. A coarse clock may give several events the same.
func (t *Timeline) uniqueTimeLocked(now time.Time) time.Time {
	if now = now.UTC(); !now.After(t.lastOwn) && t.lastOwn.Sub(now) < time.Second {
		now = t.lastOwn.Add(time.Nanosecond)
	}
	t.lastOwn = now
	return now
}

// detailsOf copies the values, because they may be parts of large requests.
func detailsOf(pairs []string) map[string]string {
	details := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" && len(details) < detailsMax {
			details[pair[0]] = strings.Clone(telemetry.Short(pair[1]))
		}
	}
	return details
}
