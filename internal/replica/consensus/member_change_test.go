package consensus

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

func add(id uint64, role command.Role) command.MemberChange {
	return command.MemberChange{Action: command.AddMember, ID: id, Role: role, PeerURLs: []string{fmt.Sprintf("http://p%d:1", id)}}
}

func role(id uint64, r command.Role) command.MemberChange {
	return command.MemberChange{Action: command.SetRole, ID: id, Role: r}
}

func removal(id uint64) command.MemberChange {
	return command.MemberChange{Action: command.RemoveMember, ID: id}
}

// TestChangeOlderThanTheSnapshot: a member that is still applying a change when it is sent a newer snapshot goes by the
// members in the snapshot. Made once more, the change would bring back a vote that was taken away since, or end in a
// panic of raft.
func TestChangeOlderThanTheSnapshot(t *testing.T) {
	m := follower(t)
	var fx Effects
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(9)), Term: new(uint64(5)), ConfState: conf}}
	msg := &raftpb.Message{Type: new(raftpb.MsgSnap), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(5)), Snapshot: snap}
	m.Step(Time{}, SnapshotReceived{From: 2, Message: appendRaft(nil, msg)}, &fx)
	promotion := confChanges(&command.ChangeMembers{Changes: []command.MemberChange{role(4, command.Voter)}})
	for _, cc := range []*raftpb.ConfChangeV2{{Changes: promotion}, {}} {
		old := &Apply{Entries: []*raftpb.Entry{{Index: new(uint64(1)), Term: new(uint64(1))}}}
		m.Step(Time{}, Applied{Apply: old, ConfIndex: 1, Changes: []*raftpb.ConfChangeV2{cc}, Members: m.changes.members}, &fx)
	}
	if voters := m.raft.Status().Config.Voters.IDs(); len(voters) != 3 {
		t.Errorf("raft counts the votes of %v, want those of the snapshot: %v", voters, conf.GetVoters())
	}
}

// TestChangeEndsAfterATransfer: a change that was half done while leadership was on offer, in vain, ends by itself,
// also if nobody writes.
func TestChangeEndsAfterATransfer(t *testing.T) {
	o := newLeader(t)
	o.busy = true
	result := o.change(removal(3))
	o.step(Transfer{To: 2})
	o.busy = false
	o.step(Tick{})
	if !isJoint(o.changes.conf) {
		t.Fatal("the change is over while leadership is on offer: the test does not test")
	}
	o.until("an answer", func() bool { return result.Code != unanswered })
}

// TestChangesWaitForEachOther: a change that only another one makes possible, which is not applied yet, is made by raft
// and the state, or by none of them.
func TestChangesWaitForEachOther(t *testing.T) {
	o := newLeader(t)
	second, _ := o.changes.members.ByID(2)
	o.busy = true
	moved := o.change(command.MemberChange{Action: command.SetPeerURLs, ID: 2, PeerURLs: []string{"http://moved:1"}})
	added := o.change(command.MemberChange{Action: command.AddMember, ID: 4, Role: command.Learner, PeerURLs: second.PeerURLs})
	o.busy = false
	o.until("an answer to both", func() bool { return moved.Code != unanswered && added.Code != unanswered })
	if learners := o.changes.conf.GetLearners(); added.Code != state.OK || !slices.Equal(learners, []uint64{4}) {
		t.Errorf("a member under an address that has just become free: %v; the learners are %d for the state and %d for raft", added.Code, o.changes.members.Learners(), learners)
	}
}

// TestNumbersAreKnown: the leader of a new cluster knows the numbers that its members got with the settings. It decides
// by them who may join.
func TestNumbersAreKnown(t *testing.T) {
	o := newCandidate(t, nil)
	o.opts.Bootstrap.Founders = []command.Founder{{ID: 1, Number: 1}, {ID: 2, Number: 2}, {ID: 3, Number: 3}}
	o.until("a new leader that has its settings", func() bool { return o.leads() && o.bootstrapped })
	added := o.change(command.MemberChange{Action: command.AddMember, ID: 4, Number: 7, Role: command.Learner, PeerURLs: []string{"http://p4:1"}})
	if learners := o.changes.conf.GetLearners(); added.Code != state.OK || !slices.Equal(learners, []uint64{4}) {
		t.Errorf("a member with a number: %v; the learners are %d for the state and %d for raft", added.Code, o.changes.members.Learners(), learners)
	}
}

// TestSecondVoterIsAnswered: who adds a second voter to a single member is answered before that one has started: how to
// start it is in the answer.
func TestSecondVoterIsAnswered(t *testing.T) {
	o := newLeader(t)
	for _, id := range []uint64{2, 3} {
		if r := o.change(removal(id)); r.Code != state.OK {
			t.Fatalf("the removal of %d ends with %v", id, r.Code)
		}
	}
	o.dead = map[uint64]bool{4: true}
	if r := o.change(add(4, command.Voter)); r.Code != state.OK {
		t.Errorf("a second voter: %v, want %v", r.Code, state.OK)
	}
}

// TestUnknownPeerLeaves: a member gets the state during a change that removes another member. It accepts a link from
// that member, though it never had one. When the change ends, it updates its links, and that link ends.
func TestUnknownPeerLeaves(t *testing.T) {
	m, _ := oneOfThree(t, func(b *Boot) {
		b.Conf = &raftpb.ConfState{Voters: []uint64{1, 2}, VotersOutgoing: []uint64{1, 2, 3}, AutoLeave: new(true)}
		b.Membership, _ = b.Membership.Change(&command.ChangeMembers{Changes: []command.MemberChange{removal(3)}})
	})
	var fx Effects
	m.Step(Time{}, Tick{}, &fx)
	if fx.Links != nil {
		t.Fatal("the links are updated while the change needs all members")
	}
	end := Applied{
		Apply:     &Apply{Entries: []*raftpb.Entry{{Index: new(uint64(bootIndex + 1)), Term: new(uint64(bootTerm))}}},
		ConfIndex: bootIndex + 1, Changes: []*raftpb.ConfChangeV2{{}}, Members: m.changes.members,
	}
	m.Step(Time{}, end, &fx)
	if fx.Links == nil || len(fx.Links.Members) != 2 {
		t.Errorf("the links are %+v when the change has ended, want those of members 1 and 2", fx.Links)
	}
}

// TestUnknownPeerWasRemoved: a member that was away accepts a link from an unknown peer. It may then learn at once that
// this peer was added and removed. Then it updates its links. Otherwise the removed peer would stay linked, and might
// never learn that it was removed.
func TestUnknownPeerWasRemoved(t *testing.T) {
	m, _ := oneOfThree(t, nil)
	ms := m.changes.members
	for _, change := range []command.MemberChange{add(4, command.Learner), removal(4)} {
		ms, _ = ms.Change(&command.ChangeMembers{Changes: []command.MemberChange{change}})
	}
	entry := &raftpb.Entry{Index: new(uint64(bootIndex + 1)), Term: new(uint64(bootTerm))}
	var fx Effects
	m.Step(Time{}, Applied{Apply: &Apply{Entries: []*raftpb.Entry{entry}}, ConfIndex: bootIndex + 1, Members: ms}, &fx)
	if fx.Links == nil || len(fx.Links.Members) != 3 {
		t.Errorf("the links are %+v, want those of members 1 to 3", fx.Links)
	}
}

// TestRefusalInventsNoLag: the leader does not know the lag of a learner that has never answered.
func TestRefusalInventsNoLag(t *testing.T) {
	o := newLeader(t)
	o.dead = map[uint64]bool{4: true}
	if r := o.change(add(4, command.Learner)); r.Code != state.OK {
		t.Fatalf("adding a learner ends with %v", r.Code)
	}
	if r := o.change(role(4, command.Voter)); r.Code != state.NotCaughtUp || r.Detail != "0" {
		t.Errorf("its promotion ends with %v and the lag %q, want %v and 0", r.Code, r.Detail, state.NotCaughtUp)
	}
}

// TestBehind: a member that receives entries as they come lacks what it has not confirmed. Another one counts as too
// far behind for a vote, however few entries it lacks.
func TestBehind(t *testing.T) {
	o := newLeader(t)
	o.opts.Limits.CaughtUpEntries = 4
	o.dead = map[uint64]bool{3: true}
	want := func(what string, id, entries uint64) {
		t.Helper()
		if got := o.Node.behind(id); got != entries {
			t.Errorf("%s: it lacks %d entries, want %d", what, got, entries)
		}
	}
	o.propose(&command.Put{Key: "k"})
	o.propose(&command.Put{Key: "k"})
	want("one that keeps up", 2, 0)
	want("one that has just died", 3, 2)
	o.step(Unreachable{To: 3})
	want("one that cannot be reached", 3, 5)
	for range 4 {
		o.propose(&command.Put{Key: "k"})
	}
	want("one that cannot be reached for long", 3, 6)
	want("one that has nothing", 9, o.raft.BasicStatus().GetCommit())
}
