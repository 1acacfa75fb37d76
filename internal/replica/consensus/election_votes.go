package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// withholdVotes delays requests for votes until the append that stores their term is durable. That append comes with
// the same messages.
//
// Raft would send the requests at once, because the others store the votes that it needs. But suppose that a member
// wins with these votes, and crashes before its own disk has the term. It returns in an older term, may get the same
// votes again, and leads in the same term a second time: then two different entries have the same index and term. So
// only a member that has stored its term and its own vote can be elected.
func withholdVotes(messages []*raftpb.Message) []*raftpb.Message {
	asks := func(msg *raftpb.Message) bool { return msg.GetType() == raftpb.MsgVote }
	if !slices.ContainsFunc(messages, asks) {
		return messages
	}
	var rest, held []*raftpb.Message
	for _, msg := range messages {
		if asks(msg) {
			held = append(held, msg)
		} else {
			rest = append(rest, msg)
		}
	}
	at := slices.IndexFunc(rest, func(msg *raftpb.Message) bool { return msg.GetTo() == raft.LocalAppendThread })
	invariant.Assert(at >= 0, "a member that asks for votes has a new term to store")
	rest[at].Responses = append(rest[at].GetResponses(), held...)
	return rest
}

// sendVotes sends the votes that waited for an append, and nothing else. The others may need them to elect a leader,
// and a large snapshot takes minutes to install. Entries are not acknowledged so early: the leader would send more and
// more of them, and they would fill the memory until the snapshot is installed.
func (m *Node) sendVotes(a *Append) {
	var rest []*raftpb.Message
	for _, r := range a.responses {
		if r.GetType() == raftpb.MsgVoteResp || r.GetType() == raftpb.MsgPreVoteResp {
			m.dispatch(r)
		} else {
			rest = append(rest, r)
		}
	}
	a.responses = rest
}
