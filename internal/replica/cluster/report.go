package cluster

import (
	"encoding/json"
	"slices"
)

// Report is what a member knows about its data. It is the answer to StepReport, as JSON. Fields may be added.
type Report struct {
	// Cluster is the random id of the cluster, and Derived the id that follows from its first flags and data.
	Cluster uint64 `json:"cluster"`
	Derived uint64 `json:"derived"`
	Member  uint64 `json:"member"`
	Origin  Origin `json:"origin"`

	// Directory is the Fingerprint of the data directory. Seen has those of the other members, by member id.
	Directory uint64               `json:"directory"`
	Starts    Starts               `json:"starts"`
	Seen      map[uint64]SeenStart `json:"seen"`

	// Commit is the last entry that the member knows to be committed. Index is the last applied one.
	Commit uint64 `json:"commit"`
	Index  uint64 `json:"index"`
	// Terms has the committed entries of the latest terms: see CommittedLog.
	Terms []TermRange `json:"terms"`
	// Unapplied says that the member has no leader, and entries behind Commit. They may be acknowledged writes.
	Unapplied bool `json:"unapplied"`
	// Replaying says that the member still applies its log after a start. The fields below are then too old.
	Replaying bool             `json:"replaying"`
	Members   []ReportedMember `json:"members"`
	Revision  int64            `json:"revision"`
	// Data describes the data, for operators. It is empty if no client has ever written.
	Data string `json:"data"`
	// Awaited has the others that the flags of a member name, while it waits with restored or rescued data.
	Awaited []ReportedMember `json:"awaited,omitempty"`
	// HasEntry says that the member has committed the entry that the question names: see EntryID.
	HasEntry bool `json:"has_entry,omitempty"`
}

// EntryID tells an entry from those of any other history. Index and term are not enough, because older copies can elect
// a second leader for a term.
type EntryID struct{ Index, Hash uint64 }

// NewEntryID returns the id of an entry. Hash is 0 for an empty entry, which has no time and no request ids.
func NewEntryID(index, term uint64, data []byte) EntryID {
	if len(data) == 0 {
		return EntryID{Index: index}
	}
	return EntryID{index, hashID(append(fields{term}.encode(), data...))}
}

// Question asks for a report with HasEntry. The id travels in the place of the ballot.
func (e EntryID) Question() Proposal {
	return Proposal{Step: StepReport, Ballot: Ballot{e.Index, e.Hash}}
}

// Entry returns the id in a Question.
func (p Proposal) Entry() EntryID { return EntryID{p.Ballot.Round, p.Ballot.Member} }

// TermRange names entries of one term.
type TermRange struct {
	Term  uint64 `json:"term"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// Sum is the checksum of the entry behind First, which tells two leaders of one term apart. 0 means unknown.
	Sum uint32 `json:"sum,omitempty"`
}

// overwrites reports whether these entries stand in the place of those of another log. In one log, terms never fall,
// and a term has one leader.
func (t TermRange) overwrites(other TermRange) bool {
	if t.Term == other.Term {
		return t.First == other.First && t.Sum != 0 && other.Sum != 0 && t.Sum != other.Sum
	}
	return t.Term > other.Term && t.First <= other.Last
}

// SeenStart is the last start with which another member has connected. Directory is a Fingerprint.
type SeenStart struct {
	Directory uint64 `json:"directory"`
	Start     uint64 `json:"start"`
}

// ReportedMember is one member in a Report.
type ReportedMember struct {
	ID    uint64   `json:"id"`
	Name  string   `json:"name"`
	URLs  []string `json:"urls"`
	Voter bool     `json:"voter"`
}

// Fingerprint stands for the id of a data directory. The id itself identifies a member, so only members may know it.
func Fingerprint(directory uint64) uint64 { return hashID(fields{directory}.encode()) }

// Encode returns the report as bytes.
func (r *Report) Encode() []byte {
	b, _ := json.Marshal(r) // All fields have a form in JSON.
	return b
}

// DecodeReport reads what Encode has written.
func DecodeReport(b []byte) (r Report, err error) {
	err = json.Unmarshal(b, &r)
	return r, err
}

// SharesLog reports whether two members are in one cluster, and neither knows another directory of the other. The
// cluster id alone is not enough: earlier releases gave the same id to two clusters with the same flags.
func (r *Report) SharesLog(other *Report) bool {
	accepts := func(a, b *Report) bool {
		seen, known := a.Seen[b.Member]
		return !known || seen.Directory == b.Directory
	}
	return r.Cluster == other.Cluster && r.Member != other.Member && accepts(r, other) && accepts(other, r)
}

// Contradicts reports whether two members of one cluster have different histories, so that they must have no link.
func (r *Report) Contradicts(other *Report) bool {
	return r.isRolledBack(other) || other.isRolledBack(r) || r.hasForked(other) || other.hasForked(r)
}

// isRolledBack reports whether a witness has seen a start that the directory of this member lacks.
func (r *Report) isRolledBack(witness *Report) bool {
	return r.SharesLog(witness) && r.Starts.lacks(witness.Seen[r.Member].Start)
}

// hasForked reports whether a leader of this member was elected without entries that a witness has committed. That
// does not count if the witness is the one with the older copy.
func (r *Report) hasForked(witness *Report) bool {
	conflicts := func(t TermRange) bool { return slices.ContainsFunc(witness.Terms, t.overwrites) }
	return r.SharesLog(witness) && slices.ContainsFunc(r.Terms, conflicts) && !witness.isRolledBack(r)
}

// IsBehind reports whether a witness has committed entries that this member does not know to be committed. That does
// not count if the witness is the one with the older copy.
func (r *Report) IsBehind(witness *Report) bool {
	return r.SharesLog(witness) && witness.Commit > max(r.Commit, r.Index) && !witness.isRolledBack(r)
}

// beganAs reports whether the cluster, or one that it has replaced by force, began with the flags of a derived id.
func (r *Report) beganAs(derived uint64) bool {
	return r.Derived == derived || slices.ContainsFunc(r.Origin.Replaces, func(was Replaced) bool { return was.Derived == derived })
}

// isUntouched reports whether no key was written since the origin of this cluster.
func (r *Report) isUntouched() bool { return r.Revision == r.Origin.Revision }

// isOvertakenBy reports whether this cluster is untouched, and another one has a higher revision. That means something
// only if both began with the same data. So a former member with an older copy does not count.
func (r *Report) isOvertakenBy(other *Report) bool {
	older := func(was Replaced) bool {
		return was.Cluster == other.Cluster && other.Starts.lacks(was.Seen[other.Member].Start)
	}
	return r.isUntouched() && other.Revision > r.Revision && !slices.ContainsFunc(r.Origin.Replaces, older)
}

// MayFork reports whether this member is the only voter, and is behind a witness. It needs no vote, so it is about to
// lead. Only its next reports show whether it has the entries of the witness.
func (r *Report) MayFork(witness *Report) bool {
	isOnlyVoter := func(in *Report) bool {
		all, own := in.voters(func(m ReportedMember) bool { return m.ID == r.Member })
		return all == 1 && own == 1
	}
	return r.SharesLog(witness) && isOnlyVoter(r) && isOnlyVoter(witness) && r.Index < witness.Index
}

func (r *Report) has(member uint64) bool {
	return slices.ContainsFunc(r.Members, func(m ReportedMember) bool { return m.ID == member })
}

// voters returns the number of voters, and how many of them match.
func (r *Report) voters(matches func(ReportedMember) bool) (all, matching int) {
	for _, m := range r.Members {
		if !m.Voter {
			continue
		}
		if all++; matches(m) {
			matching++
		}
	}
	return all, matching
}

// size returns the number of voters.
func (r *Report) size() int {
	all, _ := r.voters(func(ReportedMember) bool { return false })
	return all
}
