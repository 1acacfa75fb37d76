package etcd

import (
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
	// A connection has at most shortScansMax reads in their first turn, and longScansMax beyond it.
	shortScansMax, longScansMax = 64, 4
	// scanStopped is the code of a read that scanTurns has ended. No client gets it.
	scanStopped = state.TooMuchRead
)

// scanPlaces has a token for each read of a connection that takes turns. Each such read holds a growing result and
// pins a view. Those without a place drop both, wait, and begin again.
type scanPlaces struct{ short, long chan struct{} }

func newScanPlaces() scanPlaces {
	return scanPlaces{short: make(chan struct{}, shortScansMax), long: make(chan struct{}, longScansMax)}
}

// scanTurns makes a long read take turns with the large work of other clients.
type scanTurns struct {
	read   func(state.View) state.Code
	turns  budget.Turns
	flow   fair.Flow
	places scanPlaces
	call   interface{ Err() error } // its context

	view             state.View
	steps            int
	isAside, hasTurn bool
	// place is the one of places that the read has, and lacking the one for which it has stopped.
	place, lacking chan struct{}
	stop           state.Code // see state.View.Stop
}

// inTurns returns a read that takes turns if it is long.
func (k *kvServer) inTurns(ctx context.Context, who *command.Caller, read func(state.View) state.Code) *scanTurns {
	return &scanTurns{read: read, turns: k.scans, flow: who.Flow(), places: clientOf(ctx).scans, call: ctx}
}

// readInTurns is read for a read that may be long. forget drops its partial result.
func (k *kvServer) readInTurns(ctx context.Context, serializable bool, t *scanTurns, forget func()) error {
	defer t.movePlace(nil)
	err := k.read(ctx, serializable, t.run)
	for t.stop != state.OK {
		forget()
		t.movePlace(nil)
		select {
		case t.lacking <- struct{}{}: // It is nil if the call has ended.
			t.place = t.lacking
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
		t.lacking, t.stop = nil, state.OK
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
	if t.stop == state.OK && (t.call.Err() != nil || !t.takePlace()) {
		t.stop = scanStopped
	}
	// A sort cannot stop. One without a place has few keys, and must not hold them in the queue.
	if t.hasTurn = t.lacking == nil; t.hasTurn {
		t.turns.BeginLarge(t.flow)
	}
}

// takePlace reports whether the read has the place that its next turn needs.
func (t *scanTurns) takePlace() bool {
	need := t.places.long
	if t.steps == scanFreeSteps && t.place != need {
		need = t.places.short
	}
	if t.place == need {
		return true
	}
	select {
	case need <- struct{}{}:
		t.movePlace(need)
		return true
	default:
		t.lacking = need
		return false
	}
}

// movePlace frees the place of the read, which now has another one or none.
func (t *scanTurns) movePlace(to chan struct{}) {
	if t.place != nil {
		<-t.place
	}
	t.place = to
}

func (t *scanTurns) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		t.turns.EndLarge()
	}
}
