package replica

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// newStory returns a story that names members n1, n2 and so on, and what it has told since the last call of said.
func newStory() (s *clusterEvents, said func() string) {
	out := new(bytes.Buffer)
	names := func(id uint64) string { return "n" + string(rune('0'+id)) }
	return &clusterEvents{log: slog.New(slog.NewTextHandler(out, nil)), nameOf: names, logDelay: 2 * time.Second}, func() string {
		defer out.Reset()
		return out.String()
	}
}

// Each change of leadership is one line, an election is none, and that quorum is lost is told once.
func TestEventsOfTheLeader(t *testing.T) {
	s, said := newStory()
	for _, step := range []struct {
		at     int // seconds
		leader uint64
		want   string
	}{
		{0, 0, ""},
		{1, 1, `another member leads the cluster now" leader=n1`},
		{2, 1, ""},
		{3, 0, ""},
		{4, 2, `this member leads the cluster now" term=4 former=n1`},
		{5, 0, ""},
		{6, 0, ""},
		{7, 0, `quorum is lost`},
		{8, 0, ""},
		{9, 2, `quorum is back" leader=n2`},
		{10, 2, ""},
		{11, 3, `another member leads the cluster now" leader=n3 term=11 former=n2`},
	} {
		s.logLeader(&consensus.Status{ID: 2, Leader: step.leader, Leads: step.leader == 2, Term: uint64(step.at)}, time.Unix(int64(step.at), 0))
		if got := said(); strings.Count(got, "\n") > 1 || got == "" != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("at %d s it says %q, want %q", step.at, got, step.want)
		}
	}
}

// A leader that was removed is told of by its name.
func TestEventsOfARemovedLeader(t *testing.T) {
	s, said := newStory()
	s.logLeader(&consensus.Status{ID: 2, Leader: 1, Term: 1}, time.Unix(1, 0))
	s.nameOf = func(uint64) string { return "c0ffee" }
	for range 2 {
		s.logLeader(&consensus.Status{ID: 2, Leader: 1, Term: 1}, time.Unix(2, 0))
	}
	s.logLeader(&consensus.Status{ID: 2, Leader: 2, Leads: true, Term: 2}, time.Unix(3, 0))
	if got := said(); !strings.Contains(got, "former=n1") {
		t.Errorf("it says %q", got)
	}
}

// A member that was removed may lead once more, until the others have stored that. It still has its name.
func TestNameOfARemovedMember(t *testing.T) {
	store, do := newState(t)
	names := Names{store: store}
	before := names.Of(3)
	if r := do(&command.ChangeMembers{Changes: []command.MemberChange{removal(3)}, Verdict: command.Proceed}); r.Code != state.OK {
		t.Fatalf("the removal ends with %v", r.Code)
	}
	if _, belongs := store.Members().ByID(3); belongs || names.Of(3) != before {
		t.Errorf("before its removal the member is called %s, then %s; it belongs to the cluster: %v", before, names.Of(3), belongs)
	}
}

func TestEventsOfTheMembers(t *testing.T) {
	s, said := newStory()
	member := func(id uint64, name string, role command.Role, url string) state.Member {
		return state.Member{ID: id, Name: name, Role: role, PeerURLs: []string{url}}
	}
	one, two := member(1, "n1", command.Voter, "http://a:1"), member(2, "", command.Learner, "http://b:1")
	started, votes, moved := two, two, two
	started.Name = "n2"
	votes.Name, votes.Role = "n2", command.Voter
	moved.Name, moved.Role, moved.PeerURLs = "n2", command.Voter, []string{"http://c:1"}
	for i, step := range []struct {
		now  state.Membership
		want string
	}{
		{state.Membership{}, ""},
		{state.NewMembership([]state.Member{one}), ""},
		{state.NewMembership([]state.Member{one, two}), `a member joined the cluster" member=http://b:1 role=learner addresses=[http://b:1]`},
		{state.NewMembership([]state.Member{one, started}), ""},
		{state.NewMembership([]state.Member{one, votes}), `a member votes now" member=n2`},
		{state.NewMembership([]state.Member{one, moved}), `a member has moved" member=n2 addresses=[http://c:1] former=[http://b:1]`},
		{state.Membership{Members: []state.Member{one}, Removed: []uint64{2}}, `a member left the cluster" member=n2`},
		{state.Membership{Members: []state.Member{one}, Removed: []uint64{2}}, ""},
		{state.NewMembership([]state.Member{one, member(3, "server.3", command.Voter, "http://server.3:2888")}), `a member joined the cluster" member=server.3`},
		{state.NewMembership([]state.Member{one, member(3, "server.3", command.Voter, "http://c:2888")}), ""},
	} {
		s.logMembers(step.now)
		if got := said(); strings.Count(got, "\n") > 1 || got == "" != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("step %d: it says %q, want %q", i, got, step.want)
		}
	}
}

// A member that is replaced twice before it has started leaves each time before the next one joins.
func TestEventsOfAReplacement(t *testing.T) {
	s, said := newStory()
	one, at := state.Member{ID: 1, Name: "n1"}, []string{"http://b:1"}
	s.logMembers(state.NewMembership([]state.Member{one}))
	s.logMembers(state.NewMembership([]state.Member{one, {ID: 2, PeerURLs: at}}))
	s.logMembers(state.Membership{Members: []state.Member{one, {ID: 3, PeerURLs: at}}, Removed: []uint64{2}})
	var told []string
	for line := range strings.Lines(said()) {
		_, what, _ := strings.Cut(line, `msg="a member `)
		told = append(told, strings.Fields(what)[0])
	}
	if want := []string{"joined", "left", "joined"}; !slices.Equal(told, want) {
		t.Errorf("it says that a member has %v, want %v", told, want)
	}
}

// What comes near its quota is told once, until there is room again.
func TestEventsOfTheSizes(t *testing.T) {
	s, said := newStory()
	for i, step := range []struct {
		keys, tree int64
		want       string
	}{
		{870, 1740, ""},
		{880, 1740, "the keys have almost reached --quota-backend-bytes"},
		{999, 1800, "the znodes have almost reached --tree-quota-bytes"},
		{870, 1600, ""},
		{880, 1400, ""},
		{700, 1800, "the znodes have almost reached"},
		{900, 1800, "the keys have almost reached"},
	} {
		s.logSizes(state.Sizes{Plain: step.keys, Tree: step.tree}, &command.Settings{QuotaBytes: 1000, TreeQuotaBytes: 2000})
		if got := said(); strings.Count(got, "\n") > 1 || got == "" != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("step %d: it says %q, want %q", i, got, step.want)
		}
	}
	s.logSizes(state.Sizes{Plain: 1 << 40, Tree: 1 << 40}, &command.Settings{})
	if got := said(); got != "" {
		t.Errorf("without a quota it says %q", got)
	}
}

// TestEventsAreLogged: a member that serves logs who leads, which members come, and that the keys have almost reached
// their quota.
func TestEventsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 1, quota: 100_000, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
		r := c.open(1)
		var logged bytes.Buffer
		r.opts.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		c.run(1, r)
		<-r.Serving()
		synctest.Wait()
		c.change(1, state.OK, add(2, command.Learner))
		c.put(1, "k", 90_000)
		time.Sleep(time.Second)
		c.stop(1)
		for _, want := range []string{"this member leads the cluster now", "a member joined the cluster", "the keys have almost reached --quota-backend-bytes"} {
			if n := strings.Count(logged.String(), want); n != 1 {
				t.Errorf("%q is logged %d times, want once, in\n%s", want, n, &logged)
			}
		}
	})
}
