package job

import (
	"math"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// Counters finds the sequence counters that a copy or restore must raise, in a walk through znodes in byte order.
//
// Each child that is created raises its parent's counter by one. So a Raise comes after the last child, and only if
// the children were too few.
type Counters struct {
	open []Raise // each name begins with the one before it
}

// Raise raises the sequence counter of a znode.
type Raise struct {
	Name     string
	From, To int32
	// IsAlone says that nothing else changes at this znode. Then the Raise is a change of its own.
	IsAlone bool
	// isQueue says that it has got a sequential child, and isEarly that Queues has returned it.
	isQueue, isEarly bool
	// source is the first To.
	source int32
}

// Open notes a znode that the walk has reached, or one above it.
func (c *Counters) Open(r Raise) {
	r.source = r.To
	c.open = append(c.open, r)
	slices.SortStableFunc(c.open, func(a, b Raise) int { return len(a.Name) - len(b.Name) })
}

// A name raises a counter by at most coverMax above that of the source, or to coverUnknownMax if the source has none. A
// larger number is hardly one of the sequence.
const coverMax, coverUnknownMax = 10_000, 1_000_000

// LacksCounter reports whether the source has no counter for the parent of a path.
func (c *Counters) LacksCounter(path string) bool {
	return slices.ContainsFunc(c.open, func(r Raise) bool { return r.source == 0 && r.Name == state.ParentOf(path) })
}

// Cover makes the counter of a parent pass the number in the name of a new child. A running ZooKeeper shows the Stat
// before the children, and older exports have no counters.
func (c *Counters) Cover(path string) {
	n, isSequential := state.SequenceNumber(path)
	for i := range c.open {
		if r := &c.open[i]; isSequential && r.Name == state.ParentOf(path) &&
			(n-max(r.source, r.From) < coverMax || r.source == 0 && (n < coverUnknownMax || n-r.To < coverMax)) {
			r.To = max(r.To, n+1)
		}
	}
}

// Created notes that a znode will be created. It returns the counter that its parent is to have then, or 0 if that is
// high enough. If the znode is left out later, the parent must be raised to it.
func (c *Counters) Created(path string) int32 {
	for i := range slices.Backward(c.open) {
		if r := &c.open[i]; r.From < math.MaxInt32 && r.Name == state.ParentOf(path) {
			if r.From, r.isQueue = r.From+1, r.isQueue || state.IsSequential(path); r.From > r.To {
				break
			}
			return r.From
		}
	}
	return 0
}

// Queues returns the Raises that cannot wait for the next step: a producer would take the name of a child to come.
func (c *Counters) Queues() (due []Raise) {
	for i := range c.open {
		if r := &c.open[i]; r.isQueue && !r.isEarly && r.From < r.To {
			r.isEarly, due = true, append(due, *r)
		}
	}
	return due
}

// Leave returns the Raises that are due before the walk reaches a name. The empty name ends the walk.
func (c *Counters) Leave(next string) (due []Raise) {
	for n := len(c.open) - 1; n >= 0 && !strings.HasPrefix(next, c.open[n].Name); n-- {
		if r := c.open[n]; r.From < r.To {
			due = append(due, r)
		}
		c.open = c.open[:n]
	}
	return due
}
