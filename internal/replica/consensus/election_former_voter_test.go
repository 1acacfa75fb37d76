package consensus

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// promotionOf makes an entry that gives a member a vote.
func promotionOf(t *testing.T, id, index, term uint64) *raftpb.Entry {
	t.Helper()
	data, err := proto.Marshal(&raftpb.ConfChangeV2{Changes: confChanges(&command.ChangeMembers{Changes: []command.MemberChange{role(id, command.Voter)}})})
	if err != nil {
		t.Fatal(err)
	}
	return &raftpb.Entry{Index: &index, Term: &term, Type: new(raftpb.EntryConfChangeV2), Data: data}
}

// A member whose vote was taken gives it by what it knows to be committed: the one voter that is left may have to find
// that out with its help, and may lack entries that were sent here before it had stored them. One that may have got a
// vote since goes by all that it has, as voters do.
func TestVoteOfTheFormerVoter(t *testing.T) {
	normal := makeEntry(bootIndex+2, bootTerm, 0)
	ours := []uint64{1, 2, 3}
	for _, c := range []struct {
		name   string
		voters []uint64
		ahead  *raftpb.Entry
		reach  uint64 // the last entry of the candidate
		votes  bool
	}{
		{"no vote any more", []uint64{2, 3}, normal, bootIndex, true},
		{"the candidate lacks what is committed", []uint64{2, 3}, normal, bootIndex - 1, false},
		{"maybe a vote again", []uint64{2, 3}, promotionOf(t, 1, bootIndex+2, bootTerm), bootIndex, false},
		{"maybe a vote for another one", []uint64{2, 3}, promotionOf(t, 4, bootIndex+2, bootTerm), bootIndex, true},
		{"a voter", ours, normal, bootIndex, false},
		{"a voter, and the candidate has all", ours, normal, bootIndex + 2, true},
	} {
		conf := func(b *Boot) { b.Conf = &raftpb.ConfState{Voters: c.voters} }
		m, _ := oneOfThree(t, conf, makeEntry(bootIndex+1, bootTerm, 0), c.ahead)
		member := &cutMember{t: t, Node: m}
		for _, kind := range []raftpb.MessageType{raftpb.MsgPreVote, raftpb.MsgVote} {
			member.looks()
			member.step(Frame{From: 2, Data: appendRaft(nil, &raftpb.Message{
				Type: &kind, From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(9)), LogTerm: new(uint64(bootTerm)), Index: &c.reach,
			})})
			if votes := len(member.looks()) > 0; votes != c.votes {
				t.Errorf("%s: %v is answered by a vote: %v, want %v", c.name, kind, votes, c.votes)
			}
		}
	}
}

// A member that reads a long log again after a start may have got a vote in a part of it that is not in memory any
// more.
func TestVoteWhileALongLogIsReplayed(t *testing.T) {
	fs := vfs.NewMem(1)
	disk, err := openDisk(fs)
	if err != nil {
		t.Fatal(err)
	}
	entries := []*raftpb.Entry{promotionOf(t, 1, bootIndex+1, bootTerm), makeEntry(bootIndex+2, bootTerm, 9<<10), makeEntry(bootIndex+3, bootTerm, 9<<10)}
	if err := errors.Join(disk.Log.Append(wal.HardState{Term: bootTerm, Commit: bootIndex}, entries), disk.Log.Sync(), disk.Log.Close()); err != nil {
		t.Fatal(err)
	}
	if disk, err = openDisk(fs); err != nil {
		t.Fatal(err)
	}
	defer disk.Log.Close()
	disk.Boot.Conf = &raftpb.ConfState{Voters: []uint64{2, 3}, Learners: []uint64{1}}
	m, err := NewNode(Options{
		ID: 1, Incarnation: 1, Boot: disk.Boot, Log: disk.Log, TickMS: 100, ElectionTicks: missedTicks, Limits: Limits{TailBytes: 8 << 10},
		Waiters: above.NewWaiters(1), Logger: above.Logger(slog.New(slog.DiscardHandler)),
	})
	if err != nil {
		t.Fatal(err)
	}
	if m.store.tailFirst <= bootIndex+1 {
		t.Fatal("the change is still in memory")
	}
	if m.isFormerVoter() {
		t.Error("it takes itself for a member without a vote, and a change that may have given it one waits to be applied")
	}
}

// Entries that change the configuration count until they are applied or replaced.
func TestChangesThatAreNotApplied(t *testing.T) {
	m, _ := oneOfThree(t, func(b *Boot) { b.Conf = &raftpb.ConfState{Voters: []uint64{2, 3}} })
	change := func(index uint64) *raftpb.Entry { return promotionOf(t, 1, index, 2) }
	c := &m.changes
	for _, step := range []struct {
		what    string
		do      func()
		retired bool
	}{
		{"nothing", func() {}, true},
		{"two in the log", func() { c.logged([]*raftpb.Entry{change(2), makeEntry(3, 2, 0), change(4)}) }, false},
		{"one applied", func() { c.closed(3) }, false},
		{"the other replaced", func() { c.logged([]*raftpb.Entry{makeEntry(4, 3, 0)}) }, true},
		{"one more", func() { c.logged([]*raftpb.Entry{change(5)}) }, false},
		{"all applied", func() { c.closed(5) }, true},
	} {
		if step.do(); m.isFormerVoter() != step.retired {
			t.Errorf("%s: retired is %v, want %v", step.what, m.isFormerVoter(), step.retired)
		}
	}
}

// Whoever has a cut log waits for no entry that only such a member has.
func TestLogReportOfTheFormerVoter(t *testing.T) {
	for name, c := range map[string]struct {
		voters []uint64
		want   uint64
	}{"retired": {[]uint64{2, 3}, bootIndex}, "voter": {[]uint64{1, 2, 3}, bootIndex + 1}} {
		m, _ := oneOfThree(t, func(b *Boot) { b.Conf = &raftpb.ConfState{Voters: c.voters} }, makeEntry(bootIndex+1, bootTerm, 0))
		var fx Effects
		m.Step(Time{}, Frame{From: 2, Data: []byte{byte(frameCutQuery)}}, &fx)
		want := appendUvarints([]byte{byte(frameCutAnswer)}, m.store.hard.GetTerm(), bootTerm, c.want)
		if diff := cmp.Diff(want, fx.Send[len(fx.Send)-1].Data); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// A member that lost its vote may have been sent the next change, as the only one but for a leader that is lost then.
// Those who stay have not heard that its vote was taken, and are given it all the same.
func TestVoteOfTheFormerVoterInTheMidstOfTheNextChange(t *testing.T) {
	c, leader := fourVoters(t)
	over := func(m *steppedMember) bool {
		return m.changes.members.Members[3].Role == command.Observer && !isJoint(m.changes.conf)
	}
	// As soon as the leader knows that the end of the change is committed, only member 4 hears of it.
	end := uint64(0)
	c.loses = func(from uint64, out Outgoing) bool {
		if isJoint(leader.changes.conf) {
			end = leader.Node.store.confIndex + 1
		}
		return from == leader.id && out.To != 4 && end > 0 && leader.raft.BasicStatus().GetCommit() >= end
	}
	c.propose(leader, &command.ChangeMembers{Changes: []command.MemberChange{role(4, command.Observer)}})
	c.propose(leader, &command.ChangeMembers{Changes: []command.MemberChange{add(5, command.Learner)}})
	for id, m := range c.members {
		if over(m) != (id == leader.id || id == 4) {
			t.Fatalf("member %d knows that the change is over: %v", id, over(m))
		}
	}
	if len(c.members[4].changes.open) == 0 {
		t.Fatal("member 4 has not got the next change")
	}
	c.stop(leader.id)
	c.leader()
}
