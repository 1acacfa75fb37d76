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

	// Commit is the last entry that the member knows to be committed. Index and Term name the last applied one.
	Commit uint64 `json:"commit"`
	Index  uint64 `json:"index"`
	Term   uint64 `json:"term"`
	// Terms has the first applied entry of each of the latest terms, as far as the log has them.
	Terms []TermStart `json:"terms"`
	// Unapplied says that the member has no leader, and entries behind Commit. They may be acknowledged writes.
	Unapplied bool `json:"unapplied"`
	// Replaying says that the member still applies its log after a start. The fields below are then too old.
	Replaying bool             `json:"replaying"`
	Members   []ReportedMember `json:"members"`
	Revision  int64            `json:"revision"`
	// Data describes the data, for operators. It is empty if no client has ever written.
	Data string `json:"data"`
}

// TermStart is the first entry of a term.
type TermStart struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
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

// hasForked reports whether this member has committed an entry of a later term at or before one that a witness has
// committed. In one log, terms never fall. So its leader was elected without entries of the witness. That does not
// count if the witness is the one with the older copy.
func (r *Report) hasForked(witness *Report) bool {
	tooEarly := func(s TermStart) bool { return s.Term > witness.Term && s.Index <= witness.Index }
	return r.SharesLog(witness) && slices.ContainsFunc(r.Terms, tooEarly) && !witness.isRolledBack(r)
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
