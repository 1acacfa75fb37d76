package sim

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// answers proves that a member stores first what its answers promise: a vote, or an entry that it acknowledges. A crash
// just after an answer would show that too, but it is rare. It also proves that no voter votes for a candidate that
// lacks entries which the voter has stored.
type answers struct {
	world *World
	// candidates have the last entry in the log of each member that asked for votes.
	candidates map[candidacy]entryID
}

// candidacy is a member's campaign in a term.
type candidacy struct{ member, term uint64 }

func newAnswers(w *World) answers {
	return answers{world: w, candidates: map[candidacy]entryID{}}
}

const (
	// The first byte of a frame is its type: a raft message, commands for the leader, or the leader's answer to them.
	raftFrame, forwardFrame, forwardAckFrame = 1, 2, 3
	// answerBytesMax is more than any answer has. Longer raft messages contain entries.
	answerBytesMax = 256
)

// sent checks the frames that a member sends.
func (a *answers) sent(n *node, frames []consensus.Outgoing) {
	for _, out := range frames {
		if len(out.Data) == 0 || out.Data[0] != raftFrame || len(out.Data) > answerBytesMax {
			a.world.crossed.sent(n, out, nil)
			continue
		}
		m, err := raftMessage(out.Data)
		if err != nil {
			a.world.fail("member %d sends what is no message of raft: %v", n.id, err)
			return
		}
		a.world.crossed.sent(n, out, m)
		a.world.crossed.voted(n, m)
		if m.GetReject() {
			continue
		}
		switch m.GetType() {
		case raftpb.MsgVote:
			a.candidates[candidacy{n.id, m.GetTerm()}] = entryID{m.GetIndex(), m.GetLogTerm()}
		case raftpb.MsgVoteResp:
			a.vote(n, m.GetTerm(), out.To)
			a.votesFor(n, candidacy{out.To, m.GetTerm()})
		case raftpb.MsgAppResp:
			// A leader of an earlier term may get an answer for entries that the same sync has replaced: a newer leader
			// was elected without them.
			if m.GetTerm() >= a.world.check.leaders.promised[n.id].Term {
				a.entry(n, m.GetIndex())
			}
		}
	}
}

// vote checks that a vote is stored, or a newer term.
func (a *answers) vote(n *node, term, vote uint64) {
	hs := a.world.check.leaders.promised[n.id]
	if hs.Term < term || hs.Term == term && hs.Vote != vote {
		a.world.fail("member %d votes for %d in term %d, but has stored term %d with its vote for %d", n.id, vote, term, hs.Term, hs.Vote)
	}
}

// votesFor checks that a voter does not vote for a candidate whose log ends before its own.
func (a *answers) votesFor(n *node, c candidacy) {
	end, known := a.candidates[c]
	own := entryID{n.log.last, n.log.durable[n.log.last]}
	leader, decided := a.world.check.leaders.byTerm[c.term]
	// The same sync has stored the entries of the new leader.
	if !known || own.term >= c.term || decided && leader.member != c.member {
		return
	}
	if (end.term < own.term || end.term == own.term && end.index < own.index) && a.world.check.quorums.counts(n) {
		a.world.fail("member %d is for member %d in term %d, whose log ends with entry %d of term %d; its own ends with entry %d of term %d",
			n.id, c.member, c.term, end.index, end.term, own.index, own.term)
	}
}

// entry checks that a member has stored an entry.
func (a *answers) entry(n *node, index uint64) {
	if _, has := n.log.durable[index]; !has && index > n.log.floor {
		a.world.fail("member %d says that it has entry %d, but has not stored it", n.id, index)
	}
}
