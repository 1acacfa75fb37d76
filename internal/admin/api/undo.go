package api

import (
	"fmt"
	"strconv"
	"strings"
)

// Span is the changes with the numbers from First to Last.
type Span struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Undo says what a command has changed. A restore of each name, with Changes as its Job.Undo, takes that back.
type Undo struct {
	Names     []Name `json:"names"`
	Recursive bool   `json:"recursive,omitempty"`
	// Moved says that the command has moved the first name to the second one.
	Moved bool `json:"moved,omitempty"`
	// Changes are in order. Changes of others among them concern other names.
	Changes []Span `json:"changes"`
}

// Add appends later changes.
func (u *Undo) Add(changes ...Span) {
	for _, s := range changes {
		if u.isContinuedBy(s) {
			last := &u.Changes[len(u.Changes)-1]
			last.Last = max(last.Last, s.Last)
		} else {
			u.Changes = append(u.Changes, s)
		}
	}
}

// isContinuedBy reports whether there is no change between the last one and a Span.
func (u *Undo) isContinuedBy(s Span) bool {
	return len(u.Changes) > 0 && s.First <= u.Changes[len(u.Changes)-1].Last+1
}

// With returns the Undo of other changes at the same names, or nil if there are none.
func (u *Undo) With(changes []Span) *Undo {
	if len(changes) == 0 {
		return nil
	}
	return &Undo{Names: u.Names, Recursive: u.Recursive, Moved: u.Moved, Changes: changes}
}

// OfMarker returns the removal of an UnfinishedCopy, if it joins the span of its creation. Taken back on its own, it
// would leave that item behind.
func (u *Undo) OfMarker(removal []Span) []Span {
	if len(u.Changes) == 1 && len(removal) == 1 && u.isContinuedBy(removal[0]) {
		return removal
	}
	return nil
}

// Args returns the arguments of the okapi command that reverts the changes. There must be at least one change.
func (u *Undo) Args() []string {
	words := []string{"restore"}
	if u.Recursive {
		words = append(words, "-r")
	}
	for _, name := range u.Names {
		words = append(words, name.String())
	}
	var gaps []string
	for i, s := range u.Changes[1:] {
		gaps = append(gaps, fmt.Sprintf("%d-%d", u.Changes[i].Last+1, s.First-1))
	}
	words = append(words, "--before", strconv.FormatUint(u.Changes[0].First, 10), "--through", strconv.FormatUint(u.Changes[len(gaps)].Last, 10))
	if len(gaps) > 0 {
		words = append(words, "--except", strings.Join(gaps, ","))
	}
	if u.Moved {
		words = append(words, "--moved")
	}
	return words
}
