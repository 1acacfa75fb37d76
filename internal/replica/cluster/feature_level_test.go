package cluster

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestUnderstood: the level is that of the oldest member, even if it does not vote. Other processes do not count.
func TestUnderstood(t *testing.T) {
	three := state.NewMembership([]state.Member{{ID: 1}, {ID: 2}, {ID: 3, Role: command.Observer}})
	said := func(levels ...uint64) map[uint64]uint64 {
		all := make(map[uint64]uint64)
		for i, f := range levels {
			all[uint64(i+2)] = f
		}
		return all
	}
	for _, c := range []struct {
		name    string
		members state.Membership
		said    map[uint64]uint64
		want    uint64
	}{
		{"alone", state.NewMembership([]state.Member{{ID: 1}}), nil, 5},
		{"all are new", three, said(5, 5), 5},
		{"the others are newer", three, said(7, 6), 5},
		{"a voter is old", three, said(4, 5), 4},
		{"an observer is old", three, said(5, 3), 3},
		{"one was not heard of", three, said(5, 0), 0},
		{"one has no link", three, said(5), 0},
		{"a stranger is old", three, said(5, 5, 1), 5},
		{"one that was removed is old", state.NewMembership([]state.Member{{ID: 1}, {ID: 3}}), said(1, 5), 5},
		{"a member is old, and sees a newer one", state.NewMembership([]state.Member{{ID: 1}, {ID: 2}}), said(9), 5},
	} {
		if got := CommonLevel(1, 5, c.members, c.said); got != c.want {
			t.Errorf("%s: level %d, want %d", c.name, got, c.want)
		}
	}
}
