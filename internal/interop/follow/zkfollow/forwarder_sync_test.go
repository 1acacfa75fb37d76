package zkfollow

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// A sync may have waited for an earlier one until the connection ended. The copy can then lack acknowledged writes.
func TestSyncWithoutConnection(t *testing.T) {
	forward(t, func(w *forwarding) {
		_ = w.l.Close()
		synctest.Wait()
		if err := w.f.Sync(w.t.Context()); !errors.Is(err, command.NotDone) {
			w.t.Errorf("a sync without a connection: got %v, want %v", err, command.NotDone)
		}
		w.a.Must(&command.Follow{Term: 1, Phase: command.NotFollowing})
		if err := w.f.Sync(w.t.Context()); err != nil {
			w.t.Errorf("a sync after the cutover: %v", err)
		}
	})
}
