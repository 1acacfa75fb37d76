package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Hold is a time in which somebody certainly held a lock, the leadership or a place of a semaphore.
type Hold struct {
	Who         string
	From, Until time.Duration
	// Shared is true for a reader and for the holder of a semaphore. Their tokens are ignored.
	Shared bool
	Token  int64
}

// String formats the hold for a violation.
func (h Hold) String() string {
	if h.Shared {
		return fmt.Sprintf("%s (shared, %v to %v)", h.Who, h.From, h.Until)
	}
	return fmt.Sprintf("%s (token %d, %v to %v)", h.Who, h.Token, h.From, h.Until)
}

// Holds checks that an exclusive hold overlaps no other hold, that at most sharedMax shared holds overlap, and that the
// tokens of exclusive holds grow.
func Holds(holds []Hold, sharedMax int) (violations []string) {
	holds = slices.SortedFunc(slices.Values(holds), func(a, b Hold) int { return cmp.Compare(a.From, b.From) })
	var inside []Hold
	var last Hold
	for _, h := range holds {
		inside = slices.DeleteFunc(inside, func(other Hold) bool { return other.Until < h.From })
		exclusive := !h.Shared || slices.ContainsFunc(inside, func(other Hold) bool { return !other.Shared })
		if exclusive && len(inside) > 0 || h.Shared && len(inside) >= sharedMax {
			violations = append(violations, fmt.Sprintf("too many holders: %v got in beside %v", h, inside))
		}
		inside = append(inside, h)
		if h.Shared {
			continue
		}
		if h.Token <= last.Token {
			violations = append(violations, fmt.Sprintf("the token does not grow: %v after %v", h, last))
		}
		last = h
	}
	return violations
}
