package model

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestLoneFounder checks that the only member of a new cluster has its number before others join, because members that
// join without a number get the next ones. Random scripts begin with two members.
func TestLoneFounder(t *testing.T) {
	founder := state.Member{ID: 1, PeerURLs: []string{"http://p:1"}}
	p := &player{model: New(founder), machine: state.NewCluster(1, []state.Member{founder})}
	add := func(id, number uint64, url string) command.Command {
		change := command.MemberChange{Action: command.AddMember, ID: id, Number: number, Role: command.Learner, PeerURLs: []string{url}}
		return &command.ChangeMembers{Changes: []command.MemberChange{change}, Verdict: command.Proceed}
	}
	for i, c := range []struct {
		command command.Command
		want    state.Code
	}{
		{&command.Bootstrap{Settings: mixes()[0].settings, Founders: []command.Founder{{ID: 1, Number: 1, Name: "n1"}}}, state.OK},
		{add(2, 1, "http://p:2"), state.MemberExists},
		{add(2, 0, "http://p:2"), state.OK},
		{add(3, 2, "http://p:3"), state.MemberExists},
		{add(3, 3, "http://p:3"), state.OK},
	} {
		e := entry{term: 1, timeMS: 1_000_000, reads: uint64(i + 1), commands: []scripted{{proposal: command.Proposal{Command: c.command}}}}
		if diff := p.play(&e); diff != "" {
			t.Fatalf("entry %d: %.2000s", i, diff)
		}
		if got := p.out.Results[0].Code; got != c.want {
			t.Errorf("entry %d: %v, want %v", i, got, c.want)
		}
	}
}
