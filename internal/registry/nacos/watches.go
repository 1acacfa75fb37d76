package nacos

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// watches has the topics of one client, and knows which of them have changed. It is safe for concurrent use.
type watches struct {
	server *Server
	// changed gets a token when takeDue has something.
	changed chan struct{}

	mu     sync.Mutex
	all    map[topic]*watch // nil after close
	memory budget.Account
}

// topic is a subscription or a configName.
type topic interface {
	// onChange calls wake when the topic may have changed.
	onChange(s *Server, wake func()) (stop func())
	// notice returns the request that tells a client of a change.
	notice(s *Server, caller *command.Caller) (message, error)
}

type watch struct {
	caller command.Caller
	stop   func()
	isDue  atomic.Bool
}

// watchBytes is the memory of a watch with long names.
const watchBytes = 1 << 10

func (s *Server) newWatches() *watches {
	return &watches{server: s, changed: make(chan struct{}, 1), all: map[topic]*watch{}, memory: s.Budget.Memory.CallAccount()}
}

// add begins to watch a topic. Read the topic afterwards.
func (w *watches) add(t topic, caller command.Caller) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.all == nil:
		return errNoSession
	case w.all[t] != nil:
		w.all[t].caller = caller
		return nil
	case !w.memory.FitsShare(watchBytes):
		return errNoMemory
	}
	one := &watch{caller: caller}
	one.stop = t.onChange(w.server, func() { w.wake(one) })
	w.all[t] = one
	w.memory.Add(watchBytes)
	return nil
}

func (w *watches) wake(one *watch) {
	one.isDue.Store(true)
	wait.Signal(w.changed)
}

// putBack makes a topic due again after takeDue, without a token.
func (w *watches) putBack(t topic) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if one := w.all[t]; one != nil {
		one.isDue.Store(true)
	}
}

// wakeAll makes all topics due.
func (w *watches) wakeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.all {
		w.wake(one)
	}
}

// takeDue returns the topics that have changed since its last call, with their callers.
func (w *watches) takeDue() map[topic]command.Caller {
	w.mu.Lock()
	defer w.mu.Unlock()
	due := map[topic]command.Caller{}
	for t, one := range w.all {
		if one.isDue.Swap(false) {
			due[t] = one.caller
		}
	}
	return due
}

func (w *watches) remove(t topic) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if one := w.all[t]; one != nil {
		one.stop()
		delete(w.all, t)
		w.memory.Add(-watchBytes)
	}
}

func (w *watches) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.all {
		one.stop()
	}
	w.all = nil
	w.memory.Add(-w.memory.Used())
}

// subscription selects instances. clusters has commas, and is empty for all.
type subscription struct {
	serviceName
	clusters string
}

func (sub subscription) onChange(s *Server, wake func()) (stop func()) {
	return s.Member.Catalog.OnChange(sub.query(), wake)
}

func (sub subscription) notice(s *Server, caller *command.Caller) (message, error) {
	info, err := s.serviceInfo(sub, caller, func(*host) bool { return true })
	return message{"NotifySubscriberRequest", object{"serviceInfo": info, "module": "naming"}}, err
}

func (n configName) onChange(s *Server, wake func()) (stop func()) {
	znode, _ := n.path() // It was checked.
	return s.Member.Catalog.OnItemChange(api.Name{Path: znode}, func(rest string) bool { return rest == "" }, wake)
}

func (n configName) notice(s *Server, caller *command.Caller) (message, error) {
	_, err := s.readConfig(n, caller)
	err = cmp.Or(err, s.RequireQuorum())
	return message{"ConfigChangeNotifyRequest", object{"tenant": n.Tenant, "group": n.Group, "dataId": n.DataID, "module": "config"}}, err
}
