package replica

import (
	"fmt"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// writers are clients of a cluster, each of which writes many keys of its own at once, and remember how that ended.
type writers struct {
	mu       sync.Mutex
	under    sync.WaitGroup
	outcomes map[string]command.Outcome // of what has no result, by key
}

// submit has a member write a key. It returns false if the member did not take the command.
func (w *writers) submit(m *running, key string) bool {
	w.under.Add(1)
	done := func(_ state.Result, err error) {
		defer w.under.Done()
		if err != nil {
			w.mu.Lock()
			w.outcomes[key] = command.OutcomeOf(err)
			w.mu.Unlock()
		}
	}
	err := m.Submit(command.Caller{}, &command.Put{Key: key}, done)
	if err != nil {
		done(state.Result{}, err)
	}
	return err == nil
}

// TestNotDoneIsNeverDone: members are stopped one after the other while clients write through them. What a client was
// told not to be done is not there at the end.
func TestNotDoneIsNeverDone(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 3)
	defer stop()
	w := &writers{outcomes: map[string]command.Outcome{}}
	for round := range uint64(6) {
		id := c.leader()
		if round%2 == 1 { // a follower
			id = id%3 + 1
		}
		m, begun := c.member(id), make(chan struct{})
		w.under.Go(func() {
			for i := 0; w.submit(m, fmt.Sprintf("k%d-%06d", round, i)); i++ {
				if i == 100 {
					close(begun)
				}
			}
		})
		<-begun
		c.stop(id)
		c.start(id)
	}
	w.under.Wait()
	c.catchUp(1)
	count := map[command.Outcome]int{}
	c.member(1).Store().Read(func(v state.View) {
		for key, o := range w.outcomes {
			count[o]++
			var r state.RangeResult
			if v.Range(&command.Caller{}, &command.Range{Key: key}, &r); len(r.KVs) > 0 && !o.MayHaveTakenEffect() {
				t.Errorf("%s was written, and its client was told: %v", key, o)
			}
		}
	})
	t.Logf("replica: %d commands without a result: %v", len(w.outcomes), count)
	if count[command.Unknown] == 0 || count[command.Stopped] != 6 {
		t.Error("want each stop to refuse one command and leave others open")
	}
}
