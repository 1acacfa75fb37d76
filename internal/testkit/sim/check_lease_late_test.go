package sim

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

const (
	silentAt = 5 * second
	// silentTime is less than most sessions last, and more than they may be late.
	silentTime = 5 * second / 2
)

// silence cuts a follower off, in one or both directions, and soon after that its clients die.
type silence struct {
	deaf bool
	died []*zkClient
}

func (s *silence) script(w *World) {
	w.after(silentAt, func() {
		n := w.nodes[w.leader().id%uint64(len(w.nodes))]
		for at := int64(0); at < silentTime; at += 10 * millisecond {
			w.after(at, func() { s.sever(w, n) }) // repeatedly, because the nemesis heals links
		}
		w.after(600*millisecond, func() { // by then each client has pinged, and still trusts its member
			for _, c := range w.zkClients {
				if c.serving && c.wire.node == n {
					c.dead, s.died = true, append(s.died, c)
				}
			}
		})
		w.after(silentTime, w.net.heal)
	})
}

// sever cuts the links to the member, and those from it if it is not only deaf.
func (s *silence) sever(w *World, n *node) {
	for _, other := range w.nodes {
		if other != n {
			w.net.sever(other.id, n.id)
			if !s.deaf {
				w.net.sever(n.id, other.id)
			}
		}
	}
}

// TestSilentMember checks that the sessions of clients end in time that died at a member without links, although the
// member reports touches when it is back. A member that reports them as new must be found.
func TestSilentMember(t *testing.T) {
	effort.Slow(t)
	sessions, found, runs := 0, 0, 0
	for seed := range seeds(1, 12) {
		runs++
		for _, bug := range effort.Pick([]Bug{NoBug}, []Bug{NoBug, StaleTouch}) { // One seed need not find the bug.
			s := &silence{deaf: seed%2 == 0}
			cfg := calm(seed, 3+2*int(seed/2%2), s.script)
			cfg.FaultTime, cfg.Bug = 14*second, bug
			r := runSeed(t, shortened(cfg))
			switch {
			case bug == StaleTouch && r.Err != nil:
				found++
			case bug == NoBug && r.Err != nil:
				t.Errorf("seed %d: %v", seed, r.Err)
			case bug == NoBug:
				sessions += len(s.died)
			}
		}
	}
	if effort.Long() && (sessions == 0 || found == 0) {
		t.Errorf("%d sessions were left to a silent member; stale touches were found in %d runs", sessions, found)
	}
	t.Logf("%d sessions were left to a silent member; stale touches were found in %d of %d runs", sessions, found, runs)
}
