package upkeep

import (
	"testing"
	"time"
)

// TestRestartedServerKeepsItsPlace: another server has the number of this one by mistake, and asks to join all the
// time. This server keeps its place although it is restarted twice.
func TestRestartedServerKeepsItsPlace(t *testing.T) {
	h := automaticJoins{requests: map[uint64]joinRequest{}}
	begun := time.Unix(0, 0)
	for second := range 30 {
		now := begun.Add(time.Duration(second) * time.Second)
		if second%9 != 0 {
			h.forget(3)
		} else if h.askedFor(3, now) >= 10*time.Second {
			t.Fatalf("it loses its place in second %d, in which it is away", second)
		}
	}
}

// TestServerIsReplacedAfterAWhile: a new server replaces a lost one after ten seconds of requests, and not at once. If
// it stops asking, the time starts again.
func TestServerIsReplacedAfterAWhile(t *testing.T) {
	h := automaticJoins{requests: map[uint64]joinRequest{}}
	begun := time.Unix(0, 0)
	for _, c := range []struct {
		lost  uint64
		after time.Duration
		due   bool
	}{{3, 0, false}, {4, 5 * time.Second, false}, {3, 9 * time.Second, false}, {3, 10 * time.Second, true}, {4, 14 * time.Second, false}, {4, 15 * time.Second, true}, {3, time.Minute, false}} {
		if due := h.askedFor(c.lost, begun.Add(c.after)) >= 10*time.Second; due != c.due {
			t.Errorf("after %v it may take the place of member %d: %v, want %v", c.after, c.lost, due, c.due)
		}
	}
}

// TestRequestsAreRememberedForLong: with a long election timeout, a server has to ask for longer than requestGapMax.
func TestRequestsAreRememberedForLong(t *testing.T) {
	h := automaticJoins{requests: map[uint64]joinRequest{}}
	begun := time.Unix(0, 0)
	for asked := time.Duration(0); asked <= 5*requestGapMax; asked += requestGapMax / 2 {
		if got := h.askedFor(3, begun.Add(asked)); got != asked {
			t.Errorf("after %v it has asked for %v", asked, got)
		}
	}
}
