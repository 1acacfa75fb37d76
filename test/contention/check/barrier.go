package check

import "fmt"

// Barrier checks that no waiter passed before each of the calls that open the barrier had begun. For a double barrier
// the two lists are the same: all calls to enter, or all calls to leave.
func Barrier(waits, openers []Call) (violations []string) {
	for _, wait := range waits {
		for _, opener := range openers {
			if !wait.Failed && wait.End < opener.Begin {
				violations = append(violations, fmt.Sprintf("passed early: %+v before %+v", wait, opener))
				break
			}
		}
	}
	return violations
}
