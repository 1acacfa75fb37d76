package telemetry

import (
	"context"
	"log/slog"
	"strings"
)

// RenameFlags returns a logger that passes texts through words, which replaces the names of flags. An operator who
// started okapi with the file of another server does not know okapi's flags.
func RenameFlags(log *slog.Logger, words func(text string) string) *slog.Logger {
	return slog.New(flagRenamer{log.Handler(), words})
}

// flagRenamer is a handler that changes texts and passes them to another handler.
type flagRenamer struct {
	slog.Handler

	words func(text string) string
}

// Handle implements slog.Handler.
func (w flagRenamer) Handle(ctx context.Context, r slog.Record) error {
	changed := slog.NewRecord(r.Time, r.Level, w.words(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		changed.AddAttrs(w.attribute(a))
		return true
	})
	return w.Handler.Handle(ctx, changed)
}

// attribute changes texts and errors that mention a flag.
func (w flagRenamer) attribute(a slog.Attr) slog.Attr {
	text := ""
	if err, is := a.Value.Any().(error); is && err != nil {
		text = err.Error()
	} else if a.Value.Kind() == slog.KindString {
		text = a.Value.String()
	}
	if strings.Contains(text, "--") {
		return slog.String(a.Key, w.words(text))
	}
	return a
}

// WithAttrs implements slog.Handler.
func (w flagRenamer) WithAttrs(attributes []slog.Attr) slog.Handler {
	return flagRenamer{w.Handler.WithAttrs(attributes), w.words}
}

// WithGroup implements slog.Handler.
func (w flagRenamer) WithGroup(name string) slog.Handler {
	return flagRenamer{w.Handler.WithGroup(name), w.words}
}
