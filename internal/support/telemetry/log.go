// Package telemetry has what operators see of a running member: its log and its metrics. Package server makes each of
// them once and passes them on. No package has a logger of its own.
package telemetry

import (
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"
)

// Levels lists the names that ParseLevel knows, from the lowest level to the highest.
const Levels = "debug, info, warn, error"

// ParseLevel returns the level with this name. Operators may have to act on lines at info; lines at debug are for
// developers. Single requests are logged at debug, unless they are slow.
func ParseLevel(name string) (slog.Level, error) {
	switch name {
	case "debug":
		return slog.LevelDebug, nil
	case "info":
		return slog.LevelInfo, nil
	case "warn":
		return slog.LevelWarn, nil
	case "error":
		return slog.LevelError, nil
	}
	return 0, fmt.Errorf("unknown log level %q (one of %s)", name, Levels)
}

// newLogger returns a logger that writes one line for each record at level or above, as key=value pairs or JSON. Times
// are in UTC with milliseconds, so that the logs of members in different time zones can be compared. Writes to w never
// overlap.
func newLogger(w io.Writer, level slog.Level, asJSON bool) *slog.Logger {
	if asJSON {
		return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, AddSource: true, ReplaceAttr: normalise}))
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: normalise}))
}

// timeFormat is RFC 3339 with exactly three digits after the second, so that columns line up.
const timeFormat = "2006-01-02T15:04:05.000Z07:00"

// normalise gives times and levels one form, and shortens long texts and errors, because they may contain what users
// have sent. It does not change attributes in groups.
func normalise(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return a
	}
	switch value := a.Value.Any().(type) {
	case time.Time:
		if a.Key == slog.TimeKey {
			return slog.String("ts", value.UTC().Format(timeFormat))
		}
	case slog.Level:
		if a.Key == slog.LevelKey {
			return slog.String("level", strings.ToLower(value.String()))
		}
	case *slog.Source:
		return slog.String("caller", fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(value.File)), path.Base(value.File), value.Line))
	case time.Duration:
		// This is the form of the text format and of etcd's log. JSON would have a number without a unit.
		a.Value = slog.StringValue(value.String())
	case error:
		a.Value = slog.StringValue(Short(value.Error()))
	case string:
		if a.Key != slog.MessageKey { // The message is from okapi itself.
			a.Value = slog.StringValue(Short(value))
		}
	}
	if slices.Contains([]string{"ts", "level", "caller"}, a.Key) {
		a.Key += "_" // The line has another field with this name, which programs rely on.
	}
	return a
}
