package api

import (
	"encoding/json"
	"fmt"
	"strconv"
)

// ID is the id of a member or cluster. It is hexadecimal in JSON.
type ID uint64

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(id), 16), nil }

// String returns the id in the form of etcdctl.
func (id ID) String() string { return strconv.FormatUint(uint64(id), 16) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	if err != nil {
		return fmt.Errorf("id %q: want a hexadecimal number", text)
	}
	*id = ID(n)
	return nil
}

// Members are the members of a cluster, as one of them sees it.
type Members struct {
	Cluster ID `json:"cluster"`
	// AnsweredBy is the member that answers. Leader is the leader that it knows of, or 0.
	AnsweredBy ID `json:"answered_by"`
	Leader     ID `json:"leader"`
	// Level is the feature level of the cluster.
	Level uint64 `json:"level"`
	// Compared is the last comparison of the answering member's state with that of the voters. It is nil if there was
	// none yet.
	Compared *Comparison `json:"compared,omitempty"`
	Members  []Member    `json:"members"`
	// Forwards says that the answering member understands the parameter member.
	Forwards bool `json:"forwards,omitempty"`
}

// AllMembers is the value of the parameter member that asks each member. The answer is a list of MemberAnswer.
const AllMembers = "all"

// MemberAnswer is one member's answer to a request for AllMembers.
type MemberAnswer struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	// Values has the answer: one value, or the lines of a list. It is empty if there is an Error.
	Values []json.RawMessage `json:"values,omitempty"`
	Error  string            `json:"error,omitempty"`
}

// Comparison is the result of comparing the states of members after one entry of the log.
type Comparison struct {
	// Result is one of these:
	//
	//   - "alike": a majority of the voters has the same state as this member;
	//   - "outvoted": a majority has another state;
	//   - "divided": no state has a majority;
	//   - "undecided": too few voters answered.
	Result string `json:"result"`
	Index  uint64 `json:"index"`
	// Digest is the digest of this member's state there, in hexadecimal.
	Digest string `json:"digest"`
}

// Member is one member.
type Member struct {
	ID ID `json:"id"`
	// Name is empty if the member has not started yet.
	Name       string   `json:"name"`
	Role       string   `json:"role"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`
	// Missing is the number of committed entries that the member may not have yet. Present says whether the leader has
	// heard from it within an election timeout. Only the leader knows them; other members leave them out.
	Missing *uint64 `json:"missing,omitempty"`
	Present *bool   `json:"present,omitempty"`
}

// MemberChanges are changes that are made in one step.
type MemberChanges struct {
	Changes []MemberChange `json:"changes"`
}

// MemberChange is a change of one member.
type MemberChange struct {
	// Action is "add", "remove", "role" or "urls".
	Action string `json:"action"`
	// ID is the member to change. For "add" it may be missing.
	ID ID `json:"id,omitempty"`
	// Role is "voter", "learner" or "observer", for "add" and "role".
	Role string `json:"role,omitempty"`
	// PeerURLs are the new peer URLs, for "add" and "urls".
	PeerURLs []string `json:"peer_urls,omitempty"`
}

// Transfer makes another voter the leader.
type Transfer struct {
	To ID `json:"to"`
}
