package apply

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

func TestOnlyAppliedCommandsLowerTheExpectedWork(t *testing.T) {
	w := NewWaiters(0)
	submit := func() uint64 {
		number, _ := w.AddClient("loud", func(state.Result, error) {})
		return number
	}
	w.noteWork(w.take(submit()), workOf(1000, 0))
	for range 100 {
		w.Fail([]uint64{submit()}, command.NotDone)
	}
	if loud, quiet := w.Work("loud"), w.Work("quiet"); loud != workMax || quiet != 0 {
		t.Errorf("after timeouts, the estimates are %d and %d, want %d and 0", loud, quiet, workMax)
	}
	for range 5 {
		w.noteWork(w.take(submit()), workOf(freeSteps, 1))
	}
	if len(w.work) > 0 {
		t.Errorf("after cheap commands, %v is left", w.work)
	}
}
