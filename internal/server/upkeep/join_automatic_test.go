package upkeep

import (
	"slices"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestMembersWithoutCommand: with --auto-join, a new member becomes a learner, and a lost one is replaced after a
// while. The new one has the number and the role of the lost one. A name that a member has is refused.
func TestMembersWithoutCommand(t *testing.T) {
	t.Parallel()
	m := running(t, "auto-join=true")
	j := &automaticJoins{m: m, requests: map[uint64]joinRequest{}}
	other := func() state.Member {
		all := m.replica.Members().Members
		return all[slices.IndexFunc(all, func(one state.Member) bool { return one.ID != m.Identity.MemberID })]
	}
	if j.add("n1", []string{"http://127.0.0.1:4"}) || !j.add("n2", []string{"http://127.0.0.1:4"}) {
		t.Fatalf("the members are %+v", m.replica.Members().Members)
	}
	lost := other()
	if lost.Role != command.Learner || !slices.Equal(lost.PeerURLs, []string{"http://127.0.0.1:4"}) {
		t.Errorf("the new member is %+v", lost)
	}
	if j.replace(lost, []string{"http://127.0.0.1:5"}) {
		t.Error("a lost member is replaced at once")
	}
	now := time.Now()
	j.requests[lost.ID] = joinRequest{now.Add(-time.Hour), now}
	if !j.replace(lost, []string{"http://127.0.0.1:5"}) {
		t.Fatal("a lost member is not replaced")
	}
	if next := other(); next.ID == lost.ID || next.Number != lost.Number || next.Role != lost.Role || !slices.Equal(next.PeerURLs, []string{"http://127.0.0.1:5"}) || len(m.replica.Members().Members) != 2 {
		t.Errorf("in the place of %+v there is %+v", lost, next)
	}
}

// TestMayReplace: only a member with the name of the lost one takes its place, and only with --auto-join.
func TestMayReplace(t *testing.T) {
	for _, c := range []struct {
		autoJoin   bool
		name, lost string
		want       bool
	}{{true, "n1", "n1", true}, {true, "n1", "", true}, {true, "n1", "n2", false}, {false, "n1", "n1", false}, {false, "n1", "", false}} {
		j := automaticJoins{m: &Member{Member: &boot.Member{Config: config.Config{AutoJoin: c.autoJoin}}}}
		if got := j.mayReplace(c.name, &state.Member{Name: c.lost}); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
