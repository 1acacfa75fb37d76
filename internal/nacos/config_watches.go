package nacos

import (
	"context"
	"iter"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// configWatches reads the change log for the znodes that have listeners. It is safe for concurrent use.
type configWatches struct {
	data admin.Data

	mu     sync.Mutex
	byPath map[string]map[*func()]bool
}

// configPoll is how often the log is read. With a subscription, each write to the cluster would wake the reader.
const configPoll = 50 * time.Millisecond

func newConfigWatches(data admin.Data) *configWatches {
	return &configWatches{data: data, byPath: map[string]map[*func()]bool{}}
}

// onChange calls wake when a znode may have changed. wake must not block.
func (w *configWatches) onChange(znode string, wake func()) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byPath[znode] == nil {
		w.byPath[znode] = map[*func()]bool{}
	}
	w.byPath[znode][&wake] = true
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if delete(w.byPath[znode], &wake); len(w.byPath[znode]) == 0 {
			delete(w.byPath, znode)
		}
	}
}

// run follows the log until ctx ends. It wakes all listeners if a part of the log is gone, or the users have changed.
// It also does when a quorum is back, because listeners get no notice without one.
func (w *configWatches) run(ctx context.Context, isCutOff func() bool) {
	var seq uint64
	var history state.History
	var users *state.Auth
	for wait.Sleep(ctx, configPoll) {
		if isCutOff() {
			users = nil
			continue
		}
		changed, isComplete := map[string]bool{}, false
		w.data.Read(func(v state.View) {
			isComplete = history == v.Log(false).History() && users == v.Auth() && v.EachChanged(seq, func(name string, node bool, _ int64) {
				if node && strings.HasPrefix(name, configRoot+"/") {
					changed[name] = true
				}
			})
			seq, history, users = v.Seq(), v.Log(false).History(), v.Auth()
		})
		if isComplete {
			w.wake(maps.Keys(changed))
		} else {
			w.wake(maps.Keys(w.byPath))
		}
	}
}

func (w *configWatches) wake(znodes iter.Seq[string]) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for znode := range znodes {
		for wake := range w.byPath[znode] {
			(*wake)()
		}
	}
}
