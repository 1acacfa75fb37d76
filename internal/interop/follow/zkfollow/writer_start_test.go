package zkfollow

import (
	"errors"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A leader at zxid 0 sends an empty difference, and no snapshot.
func TestFirstCopyNeedsASnapshot(t *testing.T) {
	w := &writer{f: New(withRecords(Options{})), reader: new(reader)}
	if err := w.handle(t.Context(), &quorum.Event{Type: quorum.TypeUpToDate}, time.Now()); !errors.Is(err, errNoSnapshotSent) {
		t.Errorf("got %v, want %v", err, errNoSnapshotSent)
	}
}
