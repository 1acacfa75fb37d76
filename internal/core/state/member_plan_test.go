package state

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// listOf makes a list of servers of texts such as "1=zk1" and "4=zk4 observer".
func listOf(lines ...string) (list []command.Server) {
	for _, line := range lines {
		var s command.Server
		text, observer := strings.CutSuffix(line, " observer")
		if observer {
			s.Role = command.Observer
		}
		host := ""
		if _, err := fmt.Sscanf(text, "%d=%s", &s.Number, &host); err != nil {
			panic(err)
		}
		s.PeerURLs = []string{"http://" + host + ":2888"}
		list = append(list, s)
	}
	return list
}

// lists declares the list of servers that a member was started with.
func (s *store) lists(id uint64, lines ...string) {
	s.t.Helper()
	s.must(OK, command.Caller{}, &command.Declare{ID: id, Servers: listOf(lines...)})
}

// carryOut makes the first of the next changes until there is none, and returns them.
func (s *store) carryOut() (made []string) {
	s.t.Helper()
	for next := s.m.View().NextChanges(); len(next) > 0; next = s.m.View().NextChanges() {
		c := next[0]
		if len(made) > 20 {
			s.t.Fatalf("it does not end: %q", made)
		}
		number := c.Number
		if c.Action == command.AddMember {
			c.ID = uint64(100 + len(made) + len(s.m.members.Removed))
		} else {
			m, _ := s.m.members.ByID(c.ID)
			number = m.Number
		}
		made = append(made, strings.TrimSpace(fmt.Sprintf("%s %d %s", [...]string{"add", "remove", c.Role.String(), "move"}[c.Action], number, strings.Join(c.PeerURLs, " "))))
		if r := s.reconfigure(command.Caller{}, judged(c)); r.Code != OK {
			s.t.Fatalf("%q: the last one ends with %v", made, r.Code)
		}
	}
	return made
}

// asked returns an ensemble whose members 1 and 2 were restarted with another list.
func asked(t testing.TB, lines ...string) *store {
	s := ensemble(t)
	for id := range uint64(3) {
		s.lists(id+1, "1=zk1", "2=zk2", "3=zk3")
	}
	s.lists(1, lines...)
	if plan := s.m.View().Plan(); plan != nil {
		t.Fatalf("one of three members asks, and the plan is %+v", plan)
	}
	s.lists(2, lines...)
	return s
}

// TestPlan: when a majority of the voters was restarted with a list, the members follow it, one safe change after the
// other.
func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name, list string
		want       []string
	}{
		{"more", "1=zk1,2=zk2,3=zk3,4=zk4,5=zk5", []string{"add 4 http://zk4:2888", "add 5 http://zk5:2888", "voter 4", "voter 5"}},
		{"less", "1=zk1,3=zk3", []string{"remove 2"}},
		{"an observer", "1=zk1,2=zk2,3=zk3,4=zk4 observer", []string{"add 4 http://zk4:2888"}},
		{"no vote any more", "1=zk1,2=zk2 observer,3=zk3", []string{"observer 2"}},
		{"another machine", "1=zk1,2=zk2,4=zk4", []string{"add 4 http://zk4:2888", "voter 4", "remove 3"}},
		{"another number", "1=zk1,2=zk2,4=zk3", []string{"remove 3", "add 4 http://zk3:2888", "voter 4"}},
		{"other numbers, and more", "1=zk1,4=zk2,5=zk3,6=zk6,7=zk7", []string{
			"add 6 http://zk6:2888", "add 7 http://zk7:2888", "voter 6", "remove 2", "add 4 http://zk2:2888", "voter 4", "remove 3", "add 5 http://zk3:2888", "voter 5", "voter 7",
		}},
		{"nothing that an address leads to", "1=zk1,2=zk2,3=zk3,4=localhost", nil},
		{"all others", "4=zk4,5=zk5,6=zk6", []string{
			"add 4 http://zk4:2888", "add 5 http://zk5:2888", "add 6 http://zk6:2888", "voter 4", "voter 5", "voter 6", "remove 1", "remove 2", "remove 3",
		}},
	} {
		s := asked(t, strings.Split(c.list, ",")...)
		same(t, c.name+": a snapshot of the plan", reload(t, s.m).View().Plan(), s.m.View().Plan())
		same(t, c.name, s.carryOut(), c.want)
		if plan := s.m.View().Plan(); c.want != nil && plan != nil {
			t.Errorf("%s: the plan stays: %+v", c.name, plan)
		}
		auditMachine(t, s.m)
	}
}

// TestPlanOnOneMachine: where all members are on one machine, a server there can be added by its local address.
func TestPlanOnOneMachine(t *testing.T) {
	list := []string{"1=127.0.0.1", "2=127.0.0.2", "3=localhost"}
	s := ensembleOf(t, listOf(list...))
	for _, more := range [][]string{nil, {"4=127.0.0.4"}} {
		s.lists(1, append(list, more...)...)
		s.lists(2, append(list, more...)...)
	}
	same(t, "changes", s.carryOut(), []string{"add 4 http://127.0.0.4:2888", "voter 4"})
}

// TestPlanNeedsVoters: the request of an observer does not count, nor does a list without a voter.
func TestPlanNeedsVoters(t *testing.T) {
	same(t, "the plan without a voter", asked(t, "1=zk1 observer", "2=zk2 observer", "3=zk3 observer").m.View().Plan(), nil)
	list := []string{"1=zk1", "2=zk2 observer", "3=zk3 observer"}
	s := ensembleOf(t, listOf(append(list, "4=zk4")...))
	for id := range uint64(4) {
		s.lists(id+1, append(list, "4=zk4")...)
	}
	for id := range uint64(3) {
		s.lists(id+1, append(list, "4=zk4", "5=zk5")...)
	}
	same(t, "the plan of one voter and two observers", s.m.View().Plan(), nil)
	s.lists(4, append(list, "4=zk4", "5=zk5")...)
	same(t, "the servers that both voters want", len(s.m.View().Plan()), 5)
}

func TestScopeOfAddresses(t *testing.T) {
	for urls, want := range map[string]addressScope{
		"": scopeNone, "http://0.0.0.0:1": scopeNone, "http://[::]:1": scopeNone, "http://:1": scopeNone, "http://localhost:1": scopeMachine,
		"https://127.1.2.3:1": scopeMachine, "http://[::1]:1": scopeMachine, "http://a:1": scopeNetwork, "http://[fe80::1]:1": scopeNetwork,
		"http://a:1 http://localhost:1": scopeMachine, "http://0.0.0.0:1 http://a:1": scopeNone,
	} {
		if got := scopeOf(strings.Fields(urls)); got != want {
			t.Errorf("%q: %d, want %d", urls, got, want)
		}
	}
}

// TestPlannedReplacement: a server that the plan has at the address of a member replaces it.
func TestPlannedReplacement(t *testing.T) {
	s := asked(t, "1=zk1", "2=zk2", "4=zk3", "5=zk5")
	for member, want := range map[uint64]uint64{1: 0, 2: 0, 3: 4, 9: 0} {
		if got := s.m.View().PlannedReplacement(member); got != want {
			t.Errorf("member %d is replaced by server %d, want %d", member, got, want)
		}
	}
}

// TestPlanLeavesAddresses: a plan changes no addresses. A member that has moved stays where it is.
func TestPlanLeavesAddresses(t *testing.T) {
	s := asked(t, "1=zk1", "2=zk2", "3=zk9")
	same(t, "changes", s.carryOut(), nil)
	same(t, "the plan", s.m.View().Plan(), nil)
	s.lists(1, "1=zk1", "2=zk8", "3=zk9", "4=zk4")
	s.lists(3, "1=zk1", "2=zk2", "3=zk3", "4=zk4")
	same(t, "changes", s.carryOut(), []string{"add 4 http://zk4:2888", "voter 4"})
}

// TestPlanOutlivesAMove: a new address of a member changes nothing of what the lists request.
func TestPlanOutlivesAMove(t *testing.T) {
	s := asked(t, "1=zk1", "2=zk2", "3=zk3", "4=zk4")
	m, _ := s.m.members.byNumber(3)
	s.reconfigure(command.Caller{}, judged(command.MemberChange{Action: command.SetPeerURLs, ID: m.ID, PeerURLs: []string{"http://zk9:2888"}}))
	same(t, "the servers of the plan", len(s.m.View().Plan()), 4)
}

// TestOwnAddressInLists: servers may write 0.0.0.0 or localhost for themselves. Their lists still count as equal, and
// the members keep their addresses.
func TestOwnAddressInLists(t *testing.T) {
	s := ensemble(t)
	for _, more := range [][]string{nil, {"4=zk4"}} {
		s.lists(1, append([]string{"1=0.0.0.0", "2=zk2", "3=zk3"}, more...)...)
		s.lists(2, append([]string{"1=zk1", "2=localhost", "3=zk3"}, more...)...)
	}
	same(t, "changes", s.carryOut(), []string{"add 4 http://zk4:2888", "voter 4"})
}

// TestListsThatAskForNothing: the first list requests nothing, nor does one that has not changed. Changes by hand end
// earlier requests.
func TestListsThatAskForNothing(t *testing.T) {
	s := ensemble(t)
	for range 2 {
		for id := range uint64(3) {
			s.lists(id+1, "1=zk1", "2=zk2")
		}
	}
	same(t, "the plan after first lists", s.m.View().Plan(), nil)

	byHand := judged(command.MemberChange{Action: command.AddMember, ID: 7, Number: 7, Role: command.Observer, PeerURLs: []string{"http://zk7:2888"}})
	s = asked(t, "1=zk1", "2=zk2", "3=zk3", "4=zk4")
	s.reconfigure(etcdCaller(), byHand)
	for id := range uint64(2) {
		s.lists(id+1, "1=zk1", "2=zk2", "3=zk3", "4=zk4")
	}
	same(t, "the plan after a change by hand", s.m.View().Plan(), nil)

	s = asked(t, "1=zk1", "2=zk2", "3=zk3", "4=zk4")
	s.lists(1, "1=zk1", "2=zk2", "3=zk3")
	same(t, "the servers that the plan has when one has changed its mind", len(s.m.View().Plan()), 4)
	s.lists(2, "1=zk1", "2=zk2", "3=zk3")
	same(t, "the plan when the majority has", s.m.View().Plan(), nil)
}

// TestPlanArrives: from any members to any list, each next change is possible, a majority of the planned voters votes
// all the time, and the changes end.
func TestPlanArrives(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		s := ensembleOf(t, drawServers(t, "members"))
		w := drawServers(t, "list")
		s.m.plan = w
		planned := 0
		for _, one := range w {
			if one.Role == command.Voter {
				planned++
			}
		}
		least := min(len(s.m.members.Voters()), planned/2+1)
		for s.m.plan != nil {
			next := s.m.View().NextChanges()
			if len(next) == 0 {
				break
			}
			c := rapid.SampledFrom(next).Draw(t, "change")
			if c.Action == command.AddMember {
				c.ID = 100 + s.index
			}
			s.must(OK, command.Caller{}, judged(c))
			if got := len(s.m.members.Voters()); got < least {
				t.Fatalf("%d voters are left on the way to %d", got, planned)
			}
			if s.index > 100 {
				t.Fatalf("it does not end: %+v from %+v", w, s.m.members)
			}
		}
		for _, one := range w {
			if m, known := s.m.members.byNumber(one.Number); !known || m.Role != one.Role {
				t.Fatalf("server %d is %+v in the end, want %+v", one.Number, m, one)
			}
		}
	})
}

// drawServers draws some servers, each on its own machine, of which one votes at least.
func drawServers(t *rapid.T, what string) (list []command.Server) {
	for number := range uint64(6) {
		if number == 0 || rapid.Bool().Draw(t, what) {
			role := command.Observer
			if len(list) == 0 || rapid.IntRange(0, 3).Draw(t, "role") > 0 {
				role = command.Voter
			}
			list = append(list, command.Server{Number: number + 1, Role: role, PeerURLs: []string{fmt.Sprintf("http://zk%d:2888", number+1)}})
		}
	}
	return list
}

// TestNewAddressesUndoNothing: a list requests nothing if only addresses have changed, or whether members are reached
// by TLS. So it does not undo changes by hand.
func TestNewAddressesUndoNothing(t *testing.T) {
	s := ensemble(t)
	for id := range uint64(3) {
		s.lists(id+1, "1=zk1", "2=zk2", "3=zk3")
	}
	s.reconfigure(etcdCaller(), judged(command.MemberChange{Action: command.AddMember, ID: 7, Number: 7, PeerURLs: []string{"http://zk7:2888"}}))
	s.reconfigure(etcdCaller(), judged(command.MemberChange{Action: command.RemoveMember, ID: 3}))
	for _, id := range []uint64{1, 2} {
		list := listOf("1=zk1", "2=elsewhere", "3=zk3")
		for i := range list {
			list[i].PeerURLs[0] = strings.Replace(list[i].PeerURLs[0], "http:", "https:", 1)
		}
		s.must(OK, command.Caller{}, &command.Declare{ID: id, Servers: list})
	}
	same(t, "the plan", s.m.View().Plan(), nil)
	s.lists(1, "1=zk1", "2=zk2", "3=zk8", "7=zk7")
	s.lists(2, "1=zk1", "2=zk2", "3=zk8", "7=zk7")
	same(t, "changes when the removed one is to be elsewhere", s.carryOut(), []string{"add 3 http://zk8:2888", "voter 3"})
}

// TestMixedUpNumbers: if a list swaps the numbers of two servers, it is not clear which members it wants to remove.
// When they are where it says, it is.
func TestMixedUpNumbers(t *testing.T) {
	s := ensembleOf(t, listOf("1=zk1", "2=zk2", "3=zk3", "4=zk4", "5=zk5"))
	for _, more := range [][]string{{"4=zk5", "5=zk4"}, {"4=zk5"}} {
		for id := range uint64(3) {
			s.lists(id+1, append([]string{"1=zk1", "2=zk2", "3=zk3"}, more...)...)
		}
	}
	same(t, "changes", s.carryOut(), nil)
	places := judged(command.MemberChange{Action: command.SetPeerURLs, ID: 5, PeerURLs: []string{"http://zk9:2888"}},
		command.MemberChange{Action: command.SetPeerURLs, ID: 4, PeerURLs: []string{"http://zk5:2888"}})
	if r := s.reconfigure(command.Caller{}, places); r.Code != OK {
		t.Fatal(r.Code)
	}
	same(t, "changes when both have moved", s.carryOut(), []string{"remove 5"})
}
