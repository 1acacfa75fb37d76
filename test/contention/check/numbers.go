package check

import (
	"cmp"
	"fmt"
	"slices"
)

// Add is a call that adds 1 to a counter or draws an id. Number is its result, unless it failed.
type Add struct {
	Call
	Number int64
}

// IDs checks that no number was returned twice.
func IDs(adds []Add) (violations []string) {
	sorted := acknowledged(adds)
	for i := 1; i < len(sorted); i++ {
		if sorted[i].Number == sorted[i-1].Number {
			violations = append(violations, fmt.Sprintf("number returned twice: %+v and %+v", sorted[i-1], sorted[i]))
		}
	}
	return violations
}

// Counter checks a counter that began at 0 and ended at final. No number is returned twice, and a later call gets a
// higher number. Each acknowledged call has counted once, and each failed call at most once.
func Counter(adds []Add, final int64) []string {
	violations := IDs(adds)
	sorted := acknowledged(adds)
	var latest Add // of the calls with lower numbers, the one that began last
	for _, add := range sorted {
		if add.End < latest.Begin {
			violations = append(violations, fmt.Sprintf("the counter went back: %+v after %+v", latest, add))
		}
		if add.Begin > latest.Begin {
			latest = add
		}
		if add.Number < 1 || add.Number > final {
			violations = append(violations, fmt.Sprintf("number out of range: %+v, and the counter ends at %d", add, final))
		}
	}
	if final < int64(len(sorted)) || final > int64(len(adds)) {
		violations = append(violations, fmt.Sprintf("wrong sum: got %d, want %d to %d", final, len(sorted), len(adds)))
	}
	return violations
}

// acknowledged returns the calls that did not fail, sorted by number.
func acknowledged(adds []Add) []Add {
	sorted := slices.DeleteFunc(slices.Clone(adds), func(a Add) bool { return a.Failed })
	slices.SortFunc(sorted, func(a, b Add) int { return cmp.Compare(a.Number, b.Number) })
	return sorted
}
