package zkfollow

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// difference is the result of a comparison. Healthy servers can differ in two ways, so these are no mismatch:
//   - sessions: a server that has begun to upgrade a local session keeps it as a global one
//   - sequence counters: see znodePrint
type difference struct {
	// znodes differ in more than their counter. Those in lower and higher differ only in that.
	znodes, lower, higher findings
	hasOtherSessions      bool
}

var (
	// errCopyLacks asks for a new copy, which loses nothing.
	errCopyLacks = fmt.Errorf("the ZooKeeper has the same znodes, but other sessions or higher sequence counters: %w", errNeedsSnapshot)
	// errBothLack is a comparison without a result. A new copy would take the lower counters for a restore.
	errBothLack = errors.New("the ZooKeeper has the same znodes, but some lower sequence counters, and other sessions or higher counters too: " +
		"if this stays, follow with a new data directory. " + follow.AdviceKeepDirectory)
)

// judge returns the text of a mismatch, or why the copy is not verified yet. If both are empty, it is verified.
func (d difference) judge() (mismatch string, err error) {
	switch {
	case len(d.znodes) > 0:
		return slices.Concat(d.znodes, d.lower).describe(), nil
	case len(d.lower) == 0 && !d.hasOtherSessions:
		return "", nil
	case len(d.higher) > 0:
		return "", errBothLack
	}
	return "", errCopyLacks
}

// findings say how znodes differ.
type findings []string

// These limit the description of findings, which goes into the Raft log.
const namedDifferencesMax, nameRunesMax = 3, 200

func (f *findings) add(name, how string) {
	*f = append(*f, fmt.Sprintf("%.*s %s", nameRunesMax, name, how))
}

// describe names the first findings.
func (f findings) describe() string {
	all := slices.Sorted(slices.Values(f))
	if more := len(all) - namedDifferencesMax; more > 0 {
		all = append(all[:namedDifferencesMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(all, "; ")
}
