package etcd

import (
	"cmp"
	"context"

	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

const (
	// scanFreeSteps need no turn. They cover a page of 500 keys, as Kubernetes reads them.
	scanFreeSteps = 2
	// scanTurnSteps take about a millisecond.
	scanTurnSteps = 16
	// A connection has at most shortScansMax reads in their first turn, longScansMax beyond it, and shortScansMax
	// parked in between.
	shortScansMax, longScansMax = 64, 4
	// scanStopped is the code of a read that scanTurns has ended. No client gets it.
	scanStopped = state.TooMuchRead
)

// scanPlaces has a token for each read of a connection that takes turns. Each such read holds a growing result and
// pins a view. Those without a place drop both, wait, and begin again. The wait is fair, because HTTP clients share
// their places.
type scanPlaces struct{ short, parked, long *fair.Semaphore }

func newScanPlaces() scanPlaces {
	return scanPlaces{
		short:  fair.NewSemaphore(shortScansMax),
		parked: fair.NewSemaphore(shortScansMax),
		long:   fair.NewSemaphore(longScansMax),
	}
}

// scanTurns makes a long read take turns with the large work of other clients.
type scanTurns struct {
	read   func(state.View) state.Code
	turns  budget.Turns
	flow   fair.Flow
	places scanPlaces
	call   context.Context

	view             state.View
	steps            int
	isAside, hasTurn bool
	// place is the one of places that the read has, and needs the one that it has last asked for.
	place, needs *fair.Semaphore
	stop         state.Code // see state.View.Stop
}

// inTurns returns a read that takes turns if it is long.
func (k *kvServer) inTurns(ctx context.Context, who *command.Caller, read func(state.View) state.Code) *scanTurns {
	from := clientOf(ctx)
	t := &scanTurns{read: read, turns: k.scans, flow: who.Flow(), places: cmp.Or(from.scans, k.sharedScans), call: ctx}
	if t.places == k.sharedScans && len(from.origin) > 0 { // HTTP/1.1 has a connection for each request under way.
		t.flow.User = cmp.Or(t.flow.User, from.origin[0].ID)
	}
	return t
}

// readInTurns is read for a read that may be long. forget drops its partial result.
func (k *kvServer) readInTurns(ctx context.Context, serializable bool, t *scanTurns, forget func()) error {
	defer t.movePlace(nil)
	err := k.read(ctx, serializable, t.run)
	for t.stop != state.OK {
		forget()
		t.movePlace(nil)
		if ctx.Err() != nil || !t.awaitPlace(t.needs) {
			return status.FromContextError(ctx.Err()).Err()
		}
		t.stop = state.OK
		err = k.read(ctx, true, t.run)
	}
	return err
}

func (t *scanTurns) run(v state.View) state.Code {
	if v.Aside == nil {
		return t.read(v)
	}
	t.view, t.steps = v, 0
	defer t.endTurn()
	v.Yield, v.Aside, v.Stop = t.yield, t.aside, &t.stop
	return t.read(v)
}

// yield ends a step. It waits for a turn only without the lock of the store.
func (t *scanTurns) yield() {
	if !t.isAside {
		t.aside(func() {})
		return
	}
	if t.steps%scanTurnSteps == scanFreeSteps {
		t.endTurn()
		t.view.Yield() // It may sleep.
		t.beginTurn()
	}
	t.steps++
}

func (t *scanTurns) aside(work func()) {
	t.view.Aside(func() {
		t.isAside = true
		t.yield()
		work()
		t.isAside = false
	})
}

// beginTurn waits for the next turn. It stops a read whose call has ended, or for which its connection has no place.
func (t *scanTurns) beginTurn() {
	if t.hasTurn = t.stop == state.OK && t.call.Err() == nil && t.takePlace(); t.hasTurn {
		t.turns.BeginLarge(t.flow)
	} else {
		t.stop = scanStopped
	}
}

// takePlace reports whether the read has got the place that its next turn needs.
func (t *scanTurns) takePlace() bool {
	switch places := t.places; {
	case t.place == places.long:
		return true
	case t.steps == scanFreeSteps:
		t.needs = places.short
		return t.place == places.short || t.tryPlace(places.short)
	default:
		t.needs = places.long
		return t.tryPlace(places.long) || t.tryPlace(places.parked) && t.awaitPlace(places.long)
	}
}

func (t *scanTurns) tryPlace(place *fair.Semaphore) bool {
	if !place.TryAcquire(1) {
		return false
	}
	t.movePlace(place)
	return true
}

// awaitPlace returns false if the call ends first.
func (t *scanTurns) awaitPlace(place *fair.Semaphore) bool {
	if place.AcquireAtCost(t.call, t.flow, 1, fair.TurnCost) != nil {
		return false
	}
	t.movePlace(place)
	return true
}

// movePlace frees the place of the read, which now has another one or none.
func (t *scanTurns) movePlace(to *fair.Semaphore) {
	if t.place != nil {
		t.place.Release(1)
	}
	t.place = to
}

func (t *scanTurns) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		t.turns.EndLarge()
	}
}
