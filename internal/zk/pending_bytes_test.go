package zk

import (
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/support/fair"
)

// TestPendingBytes: connections wait while too many bytes are pending, until there is room or the server stops.
func TestPendingBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waited := make(chan bool, 1)
		for name, end := range map[string]func(*pendingBytes){
			"there is room": func(b *pendingBytes) { b.release(12) }, "the server stops": (*pendingBytes).close,
		} {
			b := newPendingBytes(10)
			b.add(12)
			go func() { waited <- b.reserve(fair.Flow{}, 1) }()
			synctest.Wait()
			if len(waited) != 0 {
				t.Fatalf("%s: it does not wait", name)
			}
			end(b)
			if got := <-waited; got != (name == "there is room") {
				t.Errorf("%s: reserve returns %v", name, got)
			}
		}
	})
}
