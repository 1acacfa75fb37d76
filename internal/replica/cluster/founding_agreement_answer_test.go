package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestFounderAnswers: a founder keeps its promises. It accepts nothing below them, and nothing after the result, and
// begins only in a founding that names its data directory.
func TestFounderAnswers(t *testing.T) {
	self := FounderDirectory{2, 20}
	with, without := FoundingValue{Cluster: 5, Founders: []FounderDirectory{{1, 10}, self}}, FoundingValue{Cluster: 5, Founders: []FounderDirectory{{1, 10}, {2, 21}}}
	a := Acceptor{Derived: 7, Self: self, Promised: Ballot{3, 2}}
	agreed := Acceptor{Derived: 7, Self: self, Value: with, Agreed: true}
	for _, c := range []struct {
		name string
		from Acceptor
		p    Proposal
		want Acceptor
	}{
		{"a higher ballot", a, Proposal{7, StepPrepare, Ballot{3, 3}, FoundingValue{}}, Acceptor{Derived: 7, Self: self, Promised: Ballot{3, 3}}},
		{"the same ballot", a, Proposal{7, StepPrepare, Ballot{3, 2}, FoundingValue{}}, a},
		{"a lower ballot", a, Proposal{7, StepPrepare, Ballot{2, 9}, FoundingValue{}}, a},
		{"a value in the promised ballot", a, Proposal{7, StepAccept, Ballot{3, 2}, with}, Acceptor{Derived: 7, Self: self, Promised: Ballot{3, 2}, Accepted: Ballot{3, 2}, Value: with}},
		{"a value in a lower ballot", a, Proposal{7, StepAccept, Ballot{3, 1}, with}, a},
		{"the result", a, Proposal{7, StepLearn, Ballot{1, 1}, with}, Acceptor{Derived: 7, Self: self, Promised: Ballot{3, 2}, Value: with, Agreed: true}},
		{"a result without it", a, Proposal{7, StepLearn, Ballot{1, 1}, without}, a},
		{"a value after the result", agreed, Proposal{7, StepAccept, Ballot{9, 9}, without}, agreed},
		{"another cluster", a, Proposal{8, StepPrepare, Ballot{9, 9}, FoundingValue{}}, a},
		{"a question", a, Proposal{7, StepRead, Ballot{9, 9}, with}, a},
		{"a member that founds nothing", Acceptor{}, Proposal{0, StepAccept, Ballot{9, 9}, with}, Acceptor{}},
	} {
		if diff := cmp.Diff(c.want, c.from.Answer(c.p)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestFoundingIsAgreed: a value is agreed when a majority of the voters has accepted it in one ballot. A founding
// cannot serve if the voters that have begun in another one, or have lost their data directories, leave no majority.
func TestFoundingIsAgreed(t *testing.T) {
	voters, value := []uint64{1, 2, 3}, FoundingValue{Cluster: 5, Founders: []FounderDirectory{{1, 10}, {2, 20}, {3, 30}}}
	p := Proposal{Derived: 7, Step: StepAccept, Ballot: Ballot{4, 1}, Value: value}
	accepted := func(member uint64, in Ballot) Acceptor {
		return Acceptor{Derived: 7, Self: FounderDirectory{member, 10 * member}, Accepted: in, Value: value}
	}
	for _, c := range []struct {
		name    string
		answers []Acceptor
		want    bool
	}{
		{"two of three", []Acceptor{accepted(1, p.Ballot), accepted(3, p.Ballot)}, true},
		{"one", []Acceptor{accepted(1, p.Ballot)}, false},
		{"one in another ballot", []Acceptor{accepted(1, p.Ballot), accepted(2, Ballot{3, 1})}, false},
		{"an observer", []Acceptor{accepted(1, p.Ballot), accepted(4, p.Ballot)}, false},
	} {
		if next, ok := p.Agreed(voters, c.answers); ok != c.want || ok && next.Step != StepLearn {
			t.Errorf("%s: agreed is %v, and the next step %d; want %v", c.name, ok, next.Step, c.want)
		}
	}
	began := Acceptor{Derived: 7, Self: FounderDirectory{1, 10}, Value: value, Agreed: true}
	elsewhere := func(member uint64) Acceptor {
		return Acceptor{Self: FounderDirectory{member, 10 * member}, Value: FoundingValue{Cluster: 6}, Agreed: true}
	}
	emptied := func(member uint64) Acceptor {
		return Acceptor{Derived: 7, Self: FounderDirectory{member, 99}}
	}
	for _, c := range []struct {
		name  string
		known []Acceptor
		want  bool
	}{
		{"nobody answers", nil, false},
		{"one has begun elsewhere", []Acceptor{elsewhere(2)}, false},
		{"two have", []Acceptor{elsewhere(2), elsewhere(3)}, true},
		{"one has, and one has lost its disk", []Acceptor{elsewhere(2), emptied(3)}, true},
		{"one has, and one is yet to begin", []Acceptor{elsewhere(2), accepted(3, p.Ballot)}, false},
	} {
		if got := began.CannotServe(voters, c.known); got != c.want {
			t.Errorf("%s: the founding is given up: %v, want %v", c.name, got, c.want)
		}
	}
	resized := emptied(2)
	resized.Derived, resized.Self.Directory = 8, 20
	if !began.CannotServe(voters, []Acceptor{resized, emptied(3)}) {
		t.Error("one founds a cluster with other flags, and one has lost its disk: the founding is not given up")
	}
	if next := began.Prepare([]Acceptor{{Promised: Ballot{8, 3}}, {Promised: Ballot{2, 9}}}); next.Ballot != (Ballot{9, 1}) {
		t.Errorf("the next ballot is %v, which others have promised not to take", next.Ballot)
	}
}
