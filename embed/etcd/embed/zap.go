package embed

import (
	"context"
	"log/slog"
	"slices"
)

// SugaredLogger has the methods of *zap.SugaredLogger that a member uses. So this package need not import zap.
type SugaredLogger interface {
	Infow(message string, keysAndValues ...any)
	Warnw(message string, keysAndValues ...any)
	Errorw(message string, keysAndValues ...any)
}

// NewZapLoggerBuilder returns a value for Config.ZapLoggerBuilder that sends the member's log to a *zap.Logger. Lines
// at debug level are left out.
func NewZapLoggerBuilder[S SugaredLogger](logger interface{ Sugar() S }) func(*Config) error {
	return func(cfg *Config) error {
		cfg.log = slog.New(zapHandler{to: logger.Sugar()})
		return nil
	}
}

// zapHandler is a slog.Handler that writes to zap.
type zapHandler struct {
	to     SugaredLogger
	prefix string // of the keys: the open groups, each with a dot
	fields []any
}

// Enabled implements slog.Handler.
func (zapHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// Handle implements slog.Handler.
func (h zapHandler) Handle(_ context.Context, r slog.Record) error {
	fields := slices.Clone(h.fields)
	for a := range r.Attrs {
		fields = appendField(fields, h.prefix, a)
	}
	switch {
	case r.Level >= slog.LevelError:
		h.to.Errorw(r.Message, fields...)
	case r.Level >= slog.LevelWarn:
		h.to.Warnw(r.Message, fields...)
	default:
		h.to.Infow(r.Message, fields...)
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (h zapHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.fields = slices.Clone(h.fields)
	for _, a := range attrs {
		h.fields = appendField(h.fields, h.prefix, a)
	}
	return h
}

// WithGroup implements slog.Handler.
func (h zapHandler) WithGroup(name string) slog.Handler {
	h.prefix += name + "."
	return h
}

// appendField appends the key and the value of an attribute, or those of each attribute in a group.
func appendField(fields []any, prefix string, a slog.Attr) []any {
	value := a.Value.Resolve()
	if value.Kind() != slog.KindGroup {
		return append(fields, prefix+a.Key, value.Any())
	}
	for _, inner := range value.Group() {
		fields = appendField(fields, prefix+a.Key+".", inner)
	}
	return fields
}
