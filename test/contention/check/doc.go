// Package check judges what the users of a recipe have recorded. Each function returns one sentence for each violation.
// All times are from one clock.
package check

import "time"

// Call is the time from before a request was sent until after its reply was read. A call that failed may have had its
// effect, even after its end.
type Call struct {
	Who, What  string
	Begin, End time.Duration
	Failed     bool
}
