package learners

import (
	"slices"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// After each election, sessions are kept alive until the observer has joined, and no longer than graceMax.
func TestGrace(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		want := func(when string, isKept bool) {
			b.mu.Lock()
			b.touched = nil
			b.mu.Unlock()
			time.Sleep(2 * pingInterval)
			b.mu.Lock()
			defer b.mu.Unlock()
			if slices.Contains(b.touched, 9) != isKept {
				t.Errorf("%s: the touched sessions are %v, want 9: %v", when, b.touched, isKept)
			}
		}
		b.must(command.Caller{}, &command.OpenSession{ID: 9, Timeout: 4000})
		want("at first", true)
		time.Sleep(graceMax)
		want("after the limit", false)
		b.term++
		b.must(command.Caller{}, &command.Put{Key: "a"})
		want("after an election", true)
		b.join(t, 0)
		want("with the observer", false)
	})
}
