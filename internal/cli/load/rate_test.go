package load

import (
	"context"
	"testing"
	"time"
)

// TestPaceEndsWithContext checks that a load can be stopped at once, even if many requests are overdue.
func TestPaceEndsWithContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := &run{Load: &Load{Rate: 1e9}, began: time.Now().Add(-time.Hour), ends: time.Hour}
	const last = 10
	r.pace(ctx, func(n int64, _ time.Duration) {
		if n == last {
			cancel()
		}
		if n > last {
			t.Fatalf("request %d was begun after the end", n)
		}
	})
	if ctx.Err() == nil {
		t.Error("no request was begun")
	}
}
