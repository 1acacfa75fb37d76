package recorder

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
)

// routine has the beginnings of log messages that are no events. Slow requests have an event of their own.
var routine = [...]string{
	"certificate in use",
	"health check failed",
	"history compacted",
	"listening for",
	"request stats",
	"serving client traffic",
	"snapshot written",
}

// Tee returns a logger that also records its lines from the level info on, whatever the level of log is.
func Tee(log *slog.Logger, to *timeline.Timeline) *slog.Logger {
	return slog.New(slog.NewMultiHandler(log.Handler(), &logHandler{timeline: to}))
}

// The lines of the server log that begin a run and its clean stop.
const (
	Starts = "this member starts"
	Stops  = "this member was told to stop: it answers the current requests first"
)

// NoteUncleanStop records that the last run of this member has no Stops. Call it before Starts is logged.
func NoteUncleanStop(t *timeline.Timeline) {
	own, _ := t.Read(timeline.Filter{Own: true})
	runs := len(own.Rates) > 0 // It may have started more than a day ago.
	for _, e := range own.Events {
		runs = e.Text == Starts || runs && e.Text != Stops
	}
	if runs {
		t.Note(timeline.Case{Severity: api.Warning, Text: "this member is back, with no record of a clean stop: it may have been killed, or have failed"})
	}
}

type logHandler struct {
	timeline *timeline.Timeline
	attrs    []slog.Attr
}

// Enabled implements slog.Handler.
func (*logHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// WithAttrs implements slog.Handler.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.timeline, slices.Concat(h.attrs, attrs)}
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(string) slog.Handler { return h }

// Handle implements slog.Handler. It leaves out groups, such as the settings at the start.
func (h *logHandler) Handle(_ context.Context, r slog.Record) error {
	if slices.ContainsFunc(routine[:], func(text string) bool { return strings.HasPrefix(r.Message, text) }) {
		return nil
	}
	c := timeline.Case{Severity: api.Note, Text: r.Message}
	switch {
	case r.Level >= slog.LevelError:
		c.Severity = api.Critical
	case r.Level >= slog.LevelWarn:
		c.Severity = api.Warning
	}
	r.AddAttrs(h.attrs...)
	for a := range r.Attrs {
		if value := a.Value.Resolve(); value.Kind() != slog.KindGroup {
			c.Details = append(c.Details, a.Key, value.String())
		}
	}
	c.Subject = fmt.Sprint(r.Time.UnixNano(), c.Details) // Each line stands alone, so that "lost, back, lost" keeps its order.
	h.timeline.Note(c)
	return nil
}
