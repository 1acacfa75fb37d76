package etcd

import (
	"context"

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
	// longScansMax reads of a connection get more than one turn at a time. Each holds a growing result.
	longScansMax = 4
)

// scanTurns makes a long read take turns with the large work of other clients.
type scanTurns struct {
	view    state.View
	turns   budget.Turns
	long    chan struct{} // client.longScans
	flow    fair.Flow
	steps   int
	isAside bool
}

// inTurns returns a read that takes turns if it is long.
func (k *kvServer) inTurns(ctx context.Context, who *command.Caller, read func(state.View) state.Code) func(state.View) state.Code {
	return func(v state.View) state.Code {
		if v.Aside == nil {
			return read(v)
		}
		t := &scanTurns{view: v, turns: k.scans, long: clientOf(ctx).longScans, flow: who.Flow()}
		defer t.end()
		v.Yield, v.Aside = t.yield, t.aside
		return read(v)
	}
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
		if t.steps == scanFreeSteps+scanTurnSteps && t.long != nil {
			t.long <- struct{}{}
		}
		t.turns.BeginLarge(t.flow)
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

func (t *scanTurns) endTurn() {
	if t.steps > scanFreeSteps {
		t.turns.EndLarge()
	}
}

func (t *scanTurns) end() {
	if t.endTurn(); t.steps > scanFreeSteps+scanTurnSteps && t.long != nil {
		<-t.long
	}
}
