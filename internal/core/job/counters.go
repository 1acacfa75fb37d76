package job

import (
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
}

// Open notes a znode that the walk has reached.
func (c *Counters) Open(r Raise) {
	if r.From < r.To {
		c.open = append(c.open, r)
	}
}

// Created notes that a znode will be created. It returns the counter that its parent is to have then, or 0 if that is
// high enough. If the znode is left out later, the parent must be raised to it.
func (c *Counters) Created(path string) int32 {
	for i := range slices.Backward(c.open) {
		if r := &c.open[i]; r.From < r.To && r.Name == state.ParentOf(path) {
			r.From++
			return r.From
		}
	}
	return 0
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
