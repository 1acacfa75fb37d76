package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Put is a call that adds an item. Each has a different value.
type Put struct {
	Call
	Value    string
	Priority int
}

// Take is a call that returned an item, and the call that tried to finish this item.
type Take struct {
	Call
	Value string
	Done  Call
	// Refused is true if Done has failed, and certainly had no effect.
	Refused bool
	// Ordered is true if the consumer promises to take the first item that is free.
	Ordered bool
}

// Queue is the history of a queue that was emptied at the end.
type Queue struct {
	Puts  []Put
	Takes []Take
	// Doubts are times in which a consumer may have reserved an item without getting it. Others rightly skip that item.
	Doubts []Call
}

// Items checks that each acknowledged item was finished exactly once, and each other item at most once.
func (q Queue) Items() (violations []string) {
	takes := q.takesByValue()
	for _, put := range q.Puts {
		if !put.Failed && !slices.ContainsFunc(takes[put.Value], func(t Take) bool { return !t.Refused }) {
			violations = append(violations, fmt.Sprintf("item lost: nobody finished %+v", put))
		}
		violations = append(violations, finishedOnce(takes[put.Value])...)
		delete(takes, put.Value)
	}
	for value, list := range takes {
		violations = append(violations, fmt.Sprintf("item invented: %s took %q, which nobody put", list[0].Who, value))
	}
	return violations
}

// finishedOnce checks the takes of one item.
func finishedOnce(takes []Take) []string {
	for i, finished := range takes {
		for j, other := range takes {
			if i != j && !finished.Done.Failed && (!other.Done.Failed || other.Begin > finished.Done.End) {
				return []string{fmt.Sprintf("item doubled: %+v was finished, but there is also %+v", finished, other)}
			}
		}
	}
	return nil
}

// Order checks that an ordered take skips no free item that was there before its own item and is at least as urgent.
func (q Queue) Order() (violations []string) {
	takes := q.takesByValue()
	puts := slices.SortedFunc(slices.Values(q.Puts), func(a, b Put) int { return cmp.Compare(a.Begin, b.Begin) })
	var waiting []Put
	for _, put := range puts {
		waiting = slices.DeleteFunc(waiting, func(older Put) bool { return takes[older.Value][0].Begin < put.Begin })
		for _, take := range takes[put.Value] {
			for _, older := range waiting {
				ahead := older.End < put.Begin && older.Priority <= put.Priority
				if take.Ordered && ahead && takes[older.Value][0].Begin > take.End && !q.inDoubt(older.Begin, take.End) {
					violations = append(violations, fmt.Sprintf("order broken: %+v skipped %+v", take, older))
				}
			}
		}
		if !put.Failed && len(takes[put.Value]) > 0 {
			waiting = append(waiting, put)
		}
	}
	return violations
}

func (q Queue) inDoubt(from, until time.Duration) bool {
	return slices.ContainsFunc(q.Doubts, func(c Call) bool { return c.Begin <= until && c.End >= from })
}

// takesByValue returns the takes of each item, in the order in which they began.
func (q Queue) takesByValue() map[string][]Take {
	takes := map[string][]Take{}
	for _, take := range slices.SortedFunc(slices.Values(q.Takes), func(a, b Take) int { return cmp.Compare(a.Begin, b.Begin) }) {
		takes[take.Value] = append(takes[take.Value], take)
	}
	return takes
}

// Batch checks a queue that was filled by one put after the other, and then emptied by one consumer. The values must
// come by priority, lowest first, and within a priority in the order of the puts. Older items are ignored.
func Batch(puts []Put, takes []Take) []string {
	var taken, want []string
	for _, put := range slices.SortedStableFunc(slices.Values(puts), func(a, b Put) int { return cmp.Compare(a.Priority, b.Priority) }) {
		want = append(want, put.Value)
	}
	for _, take := range takes {
		if slices.Contains(want, take.Value) {
			taken = append(taken, take.Value)
		}
	}
	if !slices.Equal(taken, want) {
		return []string{fmt.Sprintf("order broken: got %v, want %v", taken, want)}
	}
	return nil
}
