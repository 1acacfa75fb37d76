package consensus

import (
	"bytes"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
)

func TestReadRounds(t *testing.T) {
	r := readRounds{member: 5, try: 7 << 20}
	if r.tick() {
		t.Error("a round is repeated for nobody")
	}
	r.add(1)
	first := r.begin()
	r.add(2) // the leader may have answered already: it waits for the next
	if first == nil || r.begin() != nil {
		t.Fatal("not one round at a time")
	}
	for i := 1; i < readRetryTicks; i++ {
		if r.tick() {
			t.Fatalf("tried again after %d ticks", i)
		}
	}
	if !r.tick() {
		t.Fatal("not tried again")
	}
	again := r.retry()
	if bytes.Equal(again, first) {
		t.Errorf("two tries have the identity %x", first)
	}
	other := bytes.Clone(first)
	other[7]++
	for name, identity := range map[string][]byte{"other member": other, "nothing": nil, "longer": append(bytes.Clone(first), 0)} {
		if got := r.answered(identity); got != nil {
			t.Errorf("%s: settles %v", name, got)
		}
	}
	if diff := cmp.Diff([]uint64{1}, r.answered(first)); diff != "" { // late: the second try is under way
		t.Error(diff)
	}
	if got := r.answered(first); got != nil {
		t.Errorf("answered twice: %v", got)
	}
	next := r.begin()
	for _, identity := range [][]byte{first, again} {
		if got := r.answered(identity); got != nil {
			t.Errorf("an answer to the round before settles %v", got)
		}
	}
	if diff := cmp.Diff([]uint64{2}, r.answered(next)); diff != "" {
		t.Error(diff)
	}
}

// A member without a leader keeps nothing of reads that nobody waits for any more, however long that lasts. Nor does
// one whose leader does not answer.
func TestReadsThatWereGivenUpAreForgotten(t *testing.T) {
	alone, _ := oneOfThree(t, nil)
	follows := follower(t)
	follows.appliedTerm = follows.term() // it may ask its leader for read indexes
	for name, m := range map[string]*Node{"no leader": alone, "a leader that does not answer": follows} {
		var fx Effects
		for id := range uint64(5) {
			m.Step(Time{}, Read{ID: id + 1}, &fx)
			m.Step(Time{}, CancelRead{ID: id + 1}, &fx)
		}
		m.Step(Time{}, Tick{}, &fx)
		if waiting, asked := len(m.reads.waiting), len(m.reads.open); waiting+asked > 0 {
			t.Errorf("%s: %d reads wait and %d rounds are under way", name, waiting, asked)
		}
	}
}

// A read that waits for the answer of a leader is asked of the next one as soon as that is known.
func TestNextLeaderIsAskedAtOnce(t *testing.T) {
	m := follower(t)
	asked := func(ms int64, inputs ...Input) (leaders []uint64) {
		m.appliedTerm = m.term() // it may ask its leader for read indexes
		var fx Effects
		for _, in := range inputs {
			m.Step(Time{MonotonicMS: ms}, in, &fx)
		}
		for _, out := range fx.Send {
			if msg := sentMessage(t, out); msg.GetType() == raftpb.MsgReadIndex {
				leaders = append(leaders, out.To)
			}
		}
		return leaders
	}
	if got := asked(0, Read{ID: 1}, Tick{}); !slices.Equal(got, []uint64{2}) {
		t.Errorf("the leaders %d are asked, want 2", got)
	}
	asked(100, Frame{From: 3, Data: appendRaft(nil, &raftpb.Message{
		Type: new(raftpb.MsgHeartbeat), From: new(uint64(3)), To: new(uint64(1)), Term: new(m.term() + 1),
	})})
	if got := asked(200, Tick{}); !slices.Equal(got, []uint64{3}) {
		t.Errorf("after a change of leader, the leaders %d are asked, want 3", got)
	}
}

// TestFollowerConfirmsItsOwnRead: a leader answers at once only if it and the member that asks are a quorum.
func TestFollowerConfirmsItsOwnRead(t *testing.T) {
	for name, c := range map[string]struct {
		conf   *raftpb.ConfState
		open   []ConfEntry
		atOnce bool
	}{
		"three voters":        {conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, atOnce: true},
		"two voters":          {conf: &raftpb.ConfState{Voters: []uint64{1, 2}}, atOnce: true},
		"four voters":         {conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3, 4}}},
		"a learner asks":      {conf: &raftpb.ConfState{Voters: []uint64{1, 3, 4}, Learners: []uint64{2}}},
		"leader is no voter":  {conf: &raftpb.ConfState{Voters: []uint64{2, 3, 4}}},
		"a joint change":      {conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}, VotersOutgoing: []uint64{1, 3, 4}}},
		"a change in the log": {conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, open: make([]ConfEntry, 1)},
	} {
		o := newLeader(t)
		o.changes.conf, o.changes.open = c.conf, c.open
		var fx Effects
		o.Step(Time{}, Frame{From: 2, Data: appendRaft(nil, &raftpb.Message{
			Type: new(raftpb.MsgReadIndex), From: new(uint64(2)), To: new(uint64(1)), Entries: []*raftpb.Entry{{Data: []byte("identity")}},
		})}, &fx)
		var sent []raftpb.MessageType
		for _, out := range fx.Send {
			sent = append(sent, sentMessage(t, out).GetType())
		}
		want := []raftpb.MessageType{raftpb.MsgHeartbeat, raftpb.MsgHeartbeat}
		if c.atOnce {
			want = []raftpb.MessageType{raftpb.MsgReadIndexResp}
		}
		if !slices.Equal(sent, want) {
			t.Errorf("%s: the leader sends %v, want %v", name, sent, want)
		}
	}
}

// TestReadAnswerOfAnOlderTermIsDropped: the member that asks is a part of the quorum, so it must not accept the answer
// after it has seen a later term.
func TestReadAnswerOfAnOlderTermIsDropped(t *testing.T) {
	for _, later := range []bool{false, true} {
		leader := newLeader(t)
		m, _ := anyOfThree(t, 2, nil)
		tell := func(from, term uint64, kind raftpb.MessageType) {
			msg := &raftpb.Message{Type: &kind, From: &from, To: new(uint64(2)), Term: &term}
			m.Step(Time{}, Frame{From: from, Data: appendRaft(nil, msg)}, new(Effects))
		}
		tell(1, leader.term(), raftpb.MsgHeartbeat)
		m.appliedTerm = m.term() // it may ask its leader for read indexes
		var asked, answered, ready Effects
		m.Step(Time{}, Read{ID: 1}, &asked)
		for _, out := range asked.Send {
			leader.Step(Time{}, Frame{From: 2, Data: out.Data}, &answered)
		}
		if later {
			tell(3, leader.term()+1, raftpb.MsgHeartbeat)
		}
		for _, out := range answered.Send {
			m.Step(Time{}, Frame{From: 1, Data: out.Data}, &ready)
		}
		want := []ReadReady{{IDs: []uint64{1}, Index: leader.applied}}
		if later {
			want = nil
		}
		if diff := cmp.Diff(want, ready.ReadReady); diff != "" {
			t.Errorf("with a later term: %v: %s", later, diff)
		}
	}
}
