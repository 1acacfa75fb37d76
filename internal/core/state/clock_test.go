package state

import (
	"testing"
	"unsafe"

	"github.com/okapi-kv/okapi/internal/core/command"
)

const day = int64(24 * 3600 * 1000)

// TestClock: the times of znodes are those of the leader's clock. Steady time goes on at its rate and never runs back.
func TestClock(t *testing.T) {
	for name, steps := range map[string][]struct{ stamp, steady int64 }{
		"regular":                 {{100, 100}, {250, 250}, {250, 250}},
		"ahead for a moment":      {{100, 100}, {9000, 9000}, {110, 9000}, {120, 9010}, {5000, 13890}, {9000, 17890}, {40000, 40000}, {40001, 40001}},
		"behind for a moment":     {{1000, 1000}, {10, 1000}, {15, 1005}, {1006, 1006}, {1010, 1010}},
		"back and back again":     {{1000, 1000}, {500, 1000}, {600, 1100}, {50, 1100}, {60, 1110}, {2000, 2000}},
		"an entry without a time": {{100, 100}, {0, 100}, {90, 100}, {0, 100}, {95, 105}},
	} {
		var c, old clock
		highest := int64(0)
		for i, s := range steps {
			c = c.at(s.stamp, command.LevelLongHistory)
			if c.steady() != s.steady || s.stamp != 0 && c.now != s.stamp {
				t.Errorf("%s, step %d: %+v, want a steady time of %d", name, i, c, s.steady)
			}
			highest = max(highest, s.stamp)
			if old = old.at(s.stamp, command.LevelLongHistory-1); old != (clock{now: highest}) {
				t.Errorf("%s, step %d: below level 3 %+v, want a time that stands still at %d", name, i, old, highest)
			}
		}
	}
}

// TestTTLWithAClockThatJumps: a TTL node lasts as long as it should, whether the leader's clock was right when it was
// set, or a year ahead or behind.
func TestTTLWithAClockThatJumps(t *testing.T) {
	const now = 20_000 * day
	for _, jump := range []int64{365 * day, -365 * day} {
		w := newWorld(t, zkSettings())
		w.now = now
		w.raise(command.LevelLongHistory)
		create := func(path string) {
			c := withFlags(path, command.FlagTTL)
			c.TTL = day
			w.want(OK, c)
		}
		w.now = now + jump
		create("/during")
		w.now = now + 60_000
		create("/after")
		if st := w.stat("/after"); st.Ctime != w.now || st.Mtime != w.now {
			t.Errorf("jump by %d days: a node that is made at %d has the times %d and %d", jump/day, w.now, st.Ctime, st.Mtime)
		}
		w.m = reload(t, w.m)
		w.now = now + day
		if got := w.reapable(); got != "" {
			t.Errorf("jump by %d days: before a day is over, %s may go", jump/day, got)
		}
		w.now = now + 60_000 + day + 1
		if got := w.reapable(); got != "/after /during" {
			t.Errorf("jump by %d days: after a day %q may go", jump/day, got)
		}
		for _, c := range w.m.View().Reapable(w.now, 10) {
			w.must(OK, command.Caller{}, &c)
		}
	}
}

// TestClockSetRightBeforeItsLevel: a cluster whose time stands still a year ahead goes on when it reaches level 3.
func TestClockSetRightBeforeItsLevel(t *testing.T) {
	const now = 20_000 * day
	w := newWorld(t, zkSettings())
	w.now = now + 365*day
	w.make("/x")
	w.now = now
	c := withFlags("/ttl", command.FlagTTL)
	c.TTL = 1000
	made := w.want(OK, c)
	reap := &command.Reap{Path: "/ttl", Czxid: made.Zxid}
	w.now = now + day
	w.must(Stale, command.Caller{}, reap)
	w.raise(command.LevelLongHistory)
	w.make("/y")
	w.now += 1001
	w.must(OK, command.Caller{}, reap)
}

// TestZnodeSize: what a znode takes in memory is a size class of the allocator; see package arena.
func TestZnodeSize(t *testing.T) {
	if got := unsafe.Sizeof(znode{}); got != 128 {
		t.Errorf("a znode has %d bytes, want 128", got)
	}
}
