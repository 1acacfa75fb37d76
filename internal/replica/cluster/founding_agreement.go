package cluster

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
)

// # Agreement about a founding
//
// All founders of a cluster derive the same id from their flags, and so does a second founding with the same flags. To
// tell the two apart, each founding gets a random id. The founders agree on it before any of them begins a log.
//
// It is Paxos for one value, the FoundingValue. The proposer asks the founders to promise a ballot. If a majority of
// the voters does, the proposer takes the value of the highest ballot that any of them has accepted, or a new one if
// there is none. If a majority accepts that value, it is agreed. The state of an Acceptor is durable before it answers,
// so a founder can continue after a crash.
//
// Invariants:
//
//   - Only the founders that the agreed value names begin with an empty log, each in the data directory that it names.
//     So a member that has lost its directory does not vote again as if nothing had happened.
//   - A data directory begins at most one founding. If that can never have a majority, a founder without data gives up
//     its directory, and takes part in the next agreement with a new one.
//   - All other members join when the cluster serves, and get its state from the leader.
//
// If disks are lost, two foundings can still be agreed. Their members have different cluster ids, so they never link.
// The ballots only ensure that founders with intact disks all take part in the same founding.

// FounderDirectory names a founder and its data directory.
type FounderDirectory struct {
	Member uint64
	// Directory is the random id of the data directory, as in Identity.
	Directory uint64
}

// FoundingValue is what the founders of a cluster agree on.
type FoundingValue struct {
	// Cluster is the random id of the new cluster.
	Cluster uint64
	// Founders are the members that begin with an empty log. All others join later.
	Founders []FounderDirectory
}

// Ballot orders proposals. No two members propose the same one.
type Ballot struct{ Round, Member uint64 }

// Compare returns a negative number if b is lower than other, and 0 if they are the same.
func (b Ballot) Compare(other Ballot) int {
	return cmp.Or(cmp.Compare(b.Round, other.Round), cmp.Compare(b.Member, other.Member))
}

// Acceptor is the state of one founder: what it has promised and accepted. The zero value takes no part.
type Acceptor struct {
	// Derived is the cluster id that the founders derive from their flags. etcd's clients see it as the cluster id.
	Derived uint64
	Self    FounderDirectory
	// Promised is the lowest ballot that the founder still accepts. Accepted is the ballot in which it accepted Value.
	Promised, Accepted Ballot
	Value              FoundingValue
	// Agreed says that a majority has accepted Value, so that it is final.
	Agreed bool
}

// Step is what a message asks a founder to do.
type Step uint64

// The steps. Numbers are never reused.
const (
	// StepRead only asks for the state of the Acceptor.
	StepRead Step = 0
	// StepPrepare asks for a promise.
	StepPrepare Step = 1
	// StepAccept asks to accept the value.
	StepAccept Step = 2
	// StepLearn announces that the value is agreed.
	StepLearn Step = 3
	// StepReport asks a member that runs for its Report. All others, and earlier releases, take it for StepRead.
	StepReport Step = 4
)

// Proposal is a message to a founder. The answer is the state of its Acceptor.
type Proposal struct {
	Derived uint64
	Step    Step
	Ballot  Ballot
	Value   FoundingValue
}

// Answer returns the state of the founder after a proposal. The caller makes it durable before it sends it. A refused
// proposal changes nothing.
func (a Acceptor) Answer(p Proposal) Acceptor {
	if a.Derived == 0 || p.Derived != a.Derived || a.Agreed {
		return a
	}
	switch {
	case p.Step == StepPrepare && p.Ballot.Compare(a.Promised) > 0:
		a.Promised = p.Ballot
	case p.Step == StepAccept && p.Ballot.Compare(a.Promised) >= 0:
		a.Promised, a.Accepted, a.Value = p.Ballot, p.Ballot, p.Value
	case p.Step == StepLearn && p.Value.Names(a.Self): // Others join the cluster later.
		a.Value, a.Agreed = p.Value, true
	}
	return a
}

// Names reports whether a founder begins with an empty log in this data directory.
func (v *FoundingValue) Names(founder FounderDirectory) bool {
	return slices.Contains(v.Founders, founder)
}

// Others returns the founders except one member.
func (v *FoundingValue) Others(member uint64) []FounderDirectory {
	return slices.DeleteFunc(slices.Clone(v.Founders), func(founder FounderDirectory) bool { return founder.Member == member })
}

// Prepare returns a proposal with a ballot above all that are known.
func (a Acceptor) Prepare(known []Acceptor) Proposal {
	round := a.Promised.Round
	for _, other := range known {
		round = max(round, other.Promised.Round)
	}
	return Proposal{Derived: a.Derived, Step: StepPrepare, Ballot: Ballot{Round: round + 1, Member: a.Self.Member}}
}

// Accept returns the next proposal if a majority of the voters has promised the ballot of p, and false if not. newID is
// the cluster id to use if no value was accepted before.
func (p Proposal) Accept(voters []uint64, answers []Acceptor, newID uint64) (Proposal, bool) {
	known := slices.DeleteFunc(slices.Clone(answers), func(a Acceptor) bool {
		return a.Derived != p.Derived || !a.Agreed && a.Promised != p.Ballot
	})
	promises := slices.DeleteFunc(slices.Clone(known), func(a Acceptor) bool { return a.Agreed })
	if !majority(voters, promises) {
		return p, false
	}
	p.Step, p.Value = StepAccept, FoundingValue{Cluster: newID}
	for _, a := range promises {
		p.Value.Founders = append(p.Value.Founders, a.Self)
	}
	last := slices.MaxFunc(promises, func(a, b Acceptor) int { return a.Accepted.Compare(b.Accepted) })
	if last.Accepted != (Ballot{}) && !last.Value.isLost(voters, known) {
		p.Value = last.Value
	}
	return p, true
}

// isLost reports whether the founding of an accepted value can never have a majority. That is certain if all voters
// have answered, and too few of them take part in it, or still have the data directories that the value names.
func (v *FoundingValue) isLost(voters []uint64, known []Acceptor) bool {
	left := slices.DeleteFunc(slices.Clone(known), func(a Acceptor) bool { return !v.canInclude(&a) })
	return countAnswered(voters, known) == len(voters) && !majority(voters, left)
}

// canInclude reports whether a founder takes part in the founding of this value, or can still begin in it.
func (v *FoundingValue) canInclude(founder *Acceptor) bool {
	if founder.Agreed {
		return founder.Value.Cluster == v.Cluster
	}
	return v.Names(founder.Self)
}

// CannotServe reports whether the founding in which a has begun can never have a majority, because too many voters take
// part in another one. known has the answers of the other founders. Those that did not answer may still come.
func (a Acceptor) CannotServe(voters []uint64, known []Acceptor) bool {
	others := slices.DeleteFunc(slices.Clone(known), func(o Acceptor) bool {
		return (o.Agreed || o.Derived == a.Derived) && a.Value.canInclude(&o)
	})
	return len(voters)-countAnswered(voters, others) <= len(voters)/2
}

// Agreed returns the message that announces the result to all founders, and false if no majority of the voters has
// accepted p.
func (p Proposal) Agreed(voters []uint64, answers []Acceptor) (Proposal, bool) {
	accepted := slices.DeleteFunc(slices.Clone(answers), func(a Acceptor) bool { return a.Derived != p.Derived || a.Accepted != p.Ballot })
	if !majority(voters, accepted) {
		return p, false
	}
	p.Step = StepLearn
	return p, true
}

// countAnswered returns how many of the voters are among the answers.
func countAnswered(voters []uint64, answers []Acceptor) (n int) {
	for _, id := range voters {
		if slices.ContainsFunc(answers, func(a Acceptor) bool { return a.Self.Member == id }) {
			n++
		}
	}
	return n
}

func majority(voters []uint64, answers []Acceptor) bool {
	return countAnswered(voters, answers) > len(voters)/2
}

var errMalformedAgreement = errors.New("message about the bootstrap of a cluster has the wrong form")

// fields is a message as a list of numbers, of 8 bytes each in big endian.
type fields []uint64

func (f fields) encode() (b []byte) {
	for _, v := range f {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

func decodeFields(b []byte, minFields int) (f fields, err error) {
	if len(b)%8 != 0 || len(b) < 8*minFields {
		return nil, errMalformedAgreement
	}
	for ; len(b) > 0; b = b[8:] {
		f = append(f, binary.BigEndian.Uint64(b))
	}
	return f, nil
}

// addValue appends a value. It has no length, so it ends the message.
func (f fields) addValue(v FoundingValue) fields {
	f = append(f, v.Cluster)
	for _, o := range v.Founders {
		f = append(f, o.Member, o.Directory)
	}
	return f
}

func (f fields) value() (v FoundingValue, err error) {
	if len(f)%2 == 0 {
		return v, errMalformedAgreement
	}
	v.Cluster = f[0]
	for f = f[1:]; len(f) > 0; f = f[2:] {
		v.Founders = append(v.Founders, FounderDirectory{f[0], f[1]})
	}
	return v, nil
}

// The number of fields before the value of a message.
const (
	proposalFields = 4
	acceptorFields = 8
)

// Encode returns the proposal as bytes.
func (p Proposal) Encode() []byte {
	return fields{p.Derived, uint64(p.Step), p.Ballot.Round, p.Ballot.Member}.addValue(p.Value).encode()
}

// DecodeProposal reads what Encode has written.
func DecodeProposal(b []byte) (p Proposal, err error) {
	f, err := decodeFields(b, proposalFields+1)
	if err != nil {
		return p, err
	}
	p = Proposal{Derived: f[0], Step: Step(f[1]), Ballot: Ballot{f[2], f[3]}}
	p.Value, err = f[proposalFields:].value()
	return p, err
}

// Encode returns the state as bytes.
func (a Acceptor) Encode() []byte {
	agreed := uint64(0)
	if a.Agreed {
		agreed = 1
	}
	return fields{a.Derived, a.Self.Member, a.Self.Directory, a.Promised.Round,
		a.Promised.Member, a.Accepted.Round, a.Accepted.Member, agreed}.addValue(a.Value).encode()
}

// DecodeAcceptor reads what Encode has written.
func DecodeAcceptor(b []byte) (a Acceptor, err error) {
	f, err := decodeFields(b, acceptorFields+1)
	if err != nil {
		return a, err
	}
	a = Acceptor{Derived: f[0], Self: FounderDirectory{f[1], f[2]}, Promised: Ballot{f[3], f[4]}, Accepted: Ballot{f[5], f[6]}, Agreed: f[7] == 1}
	a.Value, err = f[acceptorFields:].value()
	return a, err
}
