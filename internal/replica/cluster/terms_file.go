package cluster

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

const (
	// TermsFile has the CommittedLog as one line of JSON. Older releases ignore a name that begins with a dot.
	TermsFile  = ".okapi.terms"
	termsTitle = "okapi terms"
	// TermsMax limits the terms of a CommittedLog.
	TermsMax = 64
)

// CommittedLog is what a member has learned about the committed entries of its cluster. Unlike the log, it survives
// snapshots, so a fork still shows when the entries are gone.
type CommittedLog struct {
	// Start is the count of the start that has stored it. The file can outlast its data: "mv DIR/*" leaves it behind,
	// and so does an older release.
	Start uint64 `json:"start"`
	// Terms are those that the log of this directory has had, the latest first.
	Terms []TermRange `json:"terms,omitempty"`
	// Floor is an entry that this member had confirmed to a leader, and has lost.
	Floor uint64 `json:"floor,omitempty"`
}

// Last returns the last entry in Terms, or 0.
func (c CommittedLog) Last() uint64 {
	if len(c.Terms) == 0 {
		return 0
	}
	return c.Terms[0].Last
}

// Joined returns a range together with what is known of its term.
func (c CommittedLog) Joined(t TermRange) TermRange {
	for _, known := range c.Terms {
		if known.Term == t.Term && known.First <= t.First {
			t.First, t.Last, t.Sum = known.First, max(known.Last, t.Last), known.Sum
		}
	}
	return t
}

// With returns a copy that has this range for its term.
func (c CommittedLog) With(t TermRange) CommittedLog {
	all := append(slices.DeleteFunc(slices.Clone(c.Terms), func(known TermRange) bool { return known.Term == t.Term }), t)
	slices.SortFunc(all, func(a, b TermRange) int { return cmp.Compare(b.Term, a.Term) })
	c.Terms = all[:min(len(all), TermsMax)]
	return c
}

// BeginsAs reports whether both know the same beginnings of terms. Only the ends may differ.
func (c CommittedLog) BeginsAs(other CommittedLog) bool {
	return slices.EqualFunc(c.Terms, other.Terms, func(a, b TermRange) bool { return a.Term == b.Term && a.First == b.First && a.Sum == b.Sum })
}

// SaveCommittedLog stores c durably.
func (d Directory) SaveCommittedLog(c CommittedLog) error {
	line, _ := json.Marshal(c) // All fields have a form in JSON.
	return d.writeLines(TermsFile, termsTitle, []string{string(line)})
}

// LoadCommittedLog reads what the last start has stored. If the file is missing, damaged or from another start, nothing
// is known: it only helps after a second fault.
func (d Directory) LoadCommittedLog() (c CommittedLog) {
	starts, _, _ := d.LoadStarts() // A start reports the error.
	lines, err := d.readLines(TermsFile, termsTitle)
	if err != nil || json.Unmarshal([]byte(strings.Join(lines, "")), &c) != nil || len(starts) == 0 || c.Start != starts[0] {
		return CommittedLog{}
	}
	return c
}
