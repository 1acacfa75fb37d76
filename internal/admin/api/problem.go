package api

import "fmt"

// Problem is an error of the API.
type Problem struct {
	// Error is the text for people, with what to do.
	Error string `json:"error"`
	// Code is for programs. It is a result code of the state machine, with dashes instead of blanks, or a code of
	// the API, such as CodeNotDone.
	Code string `json:"code"`
	// Name is the item with the problem, if there is one.
	Name *Name `json:"name,omitempty"`
	// Missing is the number of entries that a member lacks, for "not-caught-up". It is left out if it is unknown.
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

// The codes that any request can have.
const (
	CodeBadRequest       = "bad-request"       // the request is malformed
	CodeUnauthenticated  = "unauthenticated"   // a login is missing or wrong
	CodePermissionDenied = "permission-denied" // the caller lacks a permission
	CodeTooLarge         = "too-large"         // the request or its answer is above a limit
	CodeNotLeader        = "not-leader"        // only the leader answers this
	CodeNotOkapi         = "not-okapi"         // a ZooKeeper or etcd cannot do this
	CodeNotDone          = "not-done"          // nothing was changed, so the request can be repeated
	CodeUnknownOutcome   = "unknown-outcome"   // the change may or may not have been made
	CodeTimeout          = "timeout"           // there was no answer in time
	CodeFollows          = "follows"           // the leader has refused a change of following, or it has failed
	CodeReadOnly         = "read-only"         // okapi follows another server, and forwards no writes
	// CodeUnreachable says that a request was for another member, which has not answered.
	CodeUnreachable = "member-unreachable"
)

// NotCaughtUpText says why a member gets no vote, after its name. missing is Problem.Missing.
func NotCaughtUpText(missing uint64) string {
	if missing == 0 {
		return "does not answer or is an unknown number of log entries behind"
	}
	return fmt.Sprintf("does not answer or is %d log entries behind", missing)
}
