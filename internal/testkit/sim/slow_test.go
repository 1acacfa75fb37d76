package sim

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestShortestSessionOnSlowLinks checks how short a session may be on slow links. A member can confirm a session as
// long as the leader's confirmations take at most a quarter of the session's timeout. They need two round trips, one to
// the leader and one between the leader and a majority, and some ticks. So a session may be as short as eight round
// trips and a second.
func TestShortestSessionOnSlowLinks(t *testing.T) {
	effort.Slow(t)
	const trip = 150 * millisecond
	for _, c := range []struct {
		timeoutMS int64
		kept      bool
	}{{16*trip/millisecond + 1000, true}, {8 * trip / millisecond, false}} {
		cfg := calm(1, 3, func(w *World) {
			for _, client := range w.zkClients {
				client.timeoutMS = c.timeoutMS
			}
			w.after(w.cfg.FaultTime+8*second, func() { w.note("calm") }) // some requests are late until then
		})
		cfg.ZKClients, cfg.DelayLo, cfg.DelayHi = 6, trip-1, trip
		cfg.FaultTime = effort.Pick(5*second, cfg.FaultTime)
		r := runSeed(t, cfg)
		_, calm, _ := strings.Cut(strings.Join(r.Trace, "\n"), "calm")
		if kept := !strings.Contains(calm, "cannot keep sessions alive"); kept != c.kept {
			t.Errorf("with links of %s, sessions of %d ms are kept: %v, want %v", stamp(trip), c.timeoutMS, kept, c.kept)
		}
		if c.kept && r.Err != nil {
			t.Error(r.Err)
		}
	}
}
