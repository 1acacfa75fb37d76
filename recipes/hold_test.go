package recipes

import (
	"context"
	"errors"
	"testing"
	"time"
)

// A process that was paused may run before its timers do. This hold has no timer at all.
func TestContextOfAHoldLooksAtTheClock(t *testing.T) {
	for name, hasEnded := range map[string]func(context.Context) bool{
		"Err":   func(ctx context.Context) bool { return ctx.Err() != nil },
		"Cause": func(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrLost) },
		"Done": func(ctx context.Context) bool {
			select {
			case <-ctx.Done():
				return true
			default:
				return false
			}
		},
	} {
		h := &Hold{until: time.Now().Add(time.Hour)}
		h.ctx, h.end = context.WithCancelCause(t.Context())
		ctx := h.Context()
		before := hasEnded(ctx)
		h.until = time.Now()
		if after := hasEnded(ctx); before || !after {
			t.Errorf("%s: ended before its time: %v; after it: %v", name, before, after)
		}
	}
}
