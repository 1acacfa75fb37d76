package api

// Problem is an error of the API.
type Problem struct {
	// Error is the text for people, with what to do.
	Error string `json:"error"`
	// Code is for programs. It is a result code of the state machine, with dashes instead of blanks, or one of
	// "bad-request", "unauthenticated", "not-leader", "not-done", "unknown-outcome", "timeout".
	Code string `json:"code"`
	// Name is the item with the problem, if there is one.
	Name *Name `json:"name,omitempty"`
	// Missing is the number of entries that a member lacks, for "not-caught-up".
	Missing uint64 `json:"missing,omitempty"`
}

// LowCounter is the code of an Edit that cannot raise the sequence counter of the named znode.
const LowCounter = "low-counter"

// The codes of a last line that says why a log ends early. The lines before it are complete.
const (
	// SearchEnded says that the search for older changes has taken its time.
	SearchEnded = "search-ended"
	// HistoryEnds says that there were older changes, which the member does not have.
	HistoryEnds = "history-ends"
)

// How far a log searches, as its parameter search says. Without it, the search ends at the creation of the item, or
// when it finds nothing for some seconds.
const (
	SearchMemory = "memory"
	SearchAll    = "all"
)
