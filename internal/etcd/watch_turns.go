package etcd

import (
	"runtime"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

const (
	// wakeStep streams are woken at once. Then other goroutines may run.
	wakeStep = 32
	// wakeRound streams are woken before the hub looks for new changes.
	wakeRound = 8 * wakeStep
	// watchFreeRevisions need no turn. Reading them costs about as much as sending one response.
	watchFreeRevisions = 64
)

// streamWaker wakes streams with new events, in fair turns (docs/adr/0043). Ten thousand streams at once would keep all
// other clients from the CPUs. Only the hub's goroutine uses it.
type streamWaker struct {
	few     []*watchStream // at most wakeStep, which came while none waited
	waiting fair.Queue[*watchStream]
}

// add schedules the stream of a watch.
func (k *streamWaker) add(w *watcher) {
	switch s := w.stream; {
	case k.waiting.Len() == 0 && len(k.few) < wakeStep:
		k.few = append(k.few, s)
	case !s.awaitsWake:
		s.awaitsWake = true
		k.waiting.Push(w.caller.Flow(), fair.TurnCost, s)
	}
}

// wakeSome wakes the next streams, and reports whether more wait.
func (k *streamWaker) wakeSome() (more bool) {
	for _, s := range k.few {
		s.wake()
	}
	clear(k.few)
	k.few = k.few[:0]
	for i := range min(k.waiting.Len(), wakeRound) {
		if i%wakeStep == 0 {
			runtime.Gosched()
		}
		s := k.waiting.Pop()
		s.awaitsWake = false
		s.wake()
	}
	return k.waiting.Len() > 0
}

// readInTurn makes one step of reading the log for the batch. If there is much to read, it waits for a turn.
func (s *watchSender) readInTurn(step func(state.View)) {
	if s.batch.to-s.batch.from >= watchFreeRevisions || s.reader.InRevision() {
		s.server.turns.BeginLarge(s.batch.watches[0].caller.Flow())
		defer s.server.turns.EndLarge()
	}
	s.server.replica.Read(step)
}
