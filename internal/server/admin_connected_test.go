package server

import (
	"maps"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// TestConnected: the time of a connected member is the age of its link. A member without a link is not in the result,
// although the start of that state is known too.
func TestConnected(t *testing.T) {
	now := clock.NewManual(time.Unix(1000, 0))
	c := clusterAdmin{clock: now, links: func() []transport.PeerStatus {
		return []transport.PeerStatus{{ID: 2, Linked: true, Since: time.Unix(990, 0)}, {ID: 3, Since: time.Unix(900, 0)}}
	}}
	if got, want := c.Connected(), map[uint64]time.Duration{2: 10 * time.Second}; !maps.Equal(got, want) {
		t.Errorf("connected: %v, want %v", got, want)
	}
}
