package upkeep

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestClientsWaitForCallers: a lone founder can lead before its first survey. Clients still wait, because a cluster
// that has its address may be about to dial it.
func TestClientsWaitForCallers(t *testing.T) {
	t.Parallel()
	cfg := load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-advertise-peer-urls=http://127.0.0.1:3")
	m := newMember(t, boottest.Start(t, cfg, clock.Real{}))
	ctx, parts := t.Context(), runParts(t, m)
	waittest.Until(t, "the member leads", func() bool { return wait.IsClosed(m.replica.Serving()) && m.replica.Status().Serving })
	began := time.Now()
	parts.Go(func() error { return m.surveyor.run(ctx) })
	waittest.Until(t, "the member is cleared", func() bool { return wait.IsClosed(m.Cleared()) })
	if took, least := time.Since(began), 500*time.Millisecond; took < least { // A busy machine only makes it longer.
		t.Errorf("clients got in after %v, want %v or more", took, least)
	}
}
