package catalog

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// copyingStore is a store whose data can count as a part of a copy.
type copyingStore struct {
	*store
	awaited state.Awaited
}

func (s *copyingStore) Read(fn func(state.View)) {
	s.store.Read(func(v state.View) { v.Awaited = s.awaited; fn(v) })
}

func TestALaterCopyShowsOnlyItsEnd(t *testing.T) {
	const record = `{"name":"web","id":"a","address":"10.0.0.1","port":1,"serviceType":"PERMANENT","registrationTimeUTC":1}`
	s, caller, web := &copyingStore{store: newStore()}, &command.Caller{Protocol: command.Etcd}, Named("web", api.Name{})
	s.put("/zk/services/web/a", record)
	c := New(Options{Store: s})
	r := c.NewReader("")
	r.Changes()

	s.awaited.Znodes = true
	s.remove("/zk/services/web/a")
	_, list := c.List(web, caller)
	_, overview := c.Overview(caller)
	_, find := c.Find("a", caller)
	if changes := r.Changes(); list != state.Incomplete || overview != list || find != list || changes != nil || !r.IsIncomplete() {
		t.Errorf("during a copy: %v, %v, %v and the changes %v, want incomplete and none", list, overview, find, changes)
	}
	if _, code := New(Options{Store: s, Roots: services.Roots{{Key: "svc/"}}}).List(web, caller); code != state.OK {
		t.Errorf("with only keys as roots: %v, want a list", code)
	}

	s.put("/zk/services/web/a", record)
	c.List(web, caller)
	changed, stop := c.Watch(web)
	defer stop()
	s.awaited.Znodes = false // No item changes with this.
	if got := r.Changes()["web"]; len(got) != 1 || r.IsIncomplete() || len(changed) == 0 {
		t.Errorf("after the copy: %v and %d wakes, want one instance and one wake", got, len(changed))
	}
}
