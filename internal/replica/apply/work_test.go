package apply

import (
	"strconv"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

func TestOnlyAppliedCommandsLowerTheExpectedWork(t *testing.T) {
	w := NewWaiters(0)
	submit := func() uint64 {
		number, _ := w.AddClient("loud", 0, func(state.Result, error) {})
		return number
	}
	w.noteWork(w.take(submit()), workOf(1000, 0))
	for range 100 {
		w.Fail([]uint64{submit()}, command.NotDone)
	}
	if loud, quiet := w.Work("loud", 0), w.Work("quiet", 0); loud != workMax || quiet != 0 {
		t.Errorf("after timeouts, the estimates are %d and %d, want %d and 0", loud, quiet, workMax)
	}
	for range 5 {
		w.noteWork(w.take(submit()), workOf(freeSteps, 1))
	}
	if len(w.work) > 0 {
		t.Errorf("after cheap commands, %v is left", w.work)
	}
}

func TestRangesAreFreeWhileTheyAreSkipped(t *testing.T) {
	const small, large = workMax / 8, workMax
	w := NewWaiters(0)
	for i, c := range []struct{ ranges, charged, measured int64 }{
		{small, small, 0}, {small, 0, 0}, {large, large, 0}, {0, 0, 0}, {large, 0, large},
		{0, large, 0}, {0, large / workDecay, 0}, {large, large, large},
	} {
		number, charged := w.AddClient("c", c.ranges, nil)
		if charged != c.charged {
			t.Errorf("command %d is charged %d, want %d", i, charged, c.charged)
		}
		w.noteWork(w.take(number), c.measured)
	}
}

func TestEstimatesOfClosedConnectionsAreBounded(t *testing.T) {
	w := NewWaiters(0)
	for i := range 2 * estimatesMax {
		connection := strconv.Itoa(i)
		number, _ := w.AddClient(connection, 0, nil)
		w.noteWork(w.take(number), workMax)
		if newest := w.Work(connection, 0); len(w.work) > estimatesMax || newest != workMax {
			t.Fatalf("after %d connections, there are %d estimates, and the newest is %d", i+1, len(w.work), newest)
		}
	}
}
