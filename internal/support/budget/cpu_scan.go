package budget

import (
	"github.com/okapi-kv/okapi/internal/support/fair"
)

const (
	// scanFreeSteps need no turn. They cover a page of 500 keys, as Kubernetes reads them.
	scanFreeSteps = 2
	// scanTurnSteps take about a millisecond.
	scanTurnSteps = 16
)

// Scan makes one long read take turns with those of other clients.
type Scan struct {
	Turns Turns
	Flow  fair.Flow
	// Grace is how many more steps need no turn.
	Grace int
	// Long, if not nil, has a token for each read of the client that is beyond its first turn.
	Long chan struct{}

	viewYield func()
	viewAside func(work func())
	steps     int
	isAside   bool
}

// Begin takes Yield and Aside of a state.View, and returns their replacements. Call End after the read.
func (t *Scan) Begin(yield func(), aside func(work func())) (func(), func(work func())) {
	if aside == nil {
		return yield, nil
	}
	t.viewYield, t.viewAside, t.steps = yield, aside, -t.Grace
	return t.yield, t.aside
}

// yield ends a step. It waits for a turn only without the lock of the store.
func (t *Scan) yield() {
	if !t.isAside {
		t.aside(func() {})
		return
	}
	if t.steps%scanTurnSteps == scanFreeSteps {
		t.endTurn()
		t.viewYield() // It may sleep.
		if t.steps == scanFreeSteps+scanTurnSteps && t.Long != nil {
			t.Long <- struct{}{}
		}
		t.Turns.BeginLarge(t.Flow)
	}
	t.steps++
}

func (t *Scan) aside(work func()) {
	t.viewAside(func() {
		t.isAside = true
		t.yield()
		work()
		t.isAside = false
	})
}

func (t *Scan) endTurn() {
	if t.steps > scanFreeSteps {
		t.Turns.EndLarge()
	}
}

// End ends the read.
func (t *Scan) End() {
	if t.endTurn(); t.steps > scanFreeSteps+scanTurnSteps && t.Long != nil {
		<-t.Long
	}
}
