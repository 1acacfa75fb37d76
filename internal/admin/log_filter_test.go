package admin

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// changesText returns changes in a short form. A star marks the ephemeral ones.
func changesText(all []api.Change) string {
	var texts []string
	for _, c := range all {
		texts = append(texts, fmt.Sprint(c.What, " ", c.Name, map[bool]string{true: "*"}[c.Ephemeral]))
	}
	return strings.Join(texts, ", ")
}

// TestSelectedChanges: a log and a watch select the same changes.
func TestSelectedChanges(t *testing.T) {
	s, ending := newStore(t), make(chan struct{})
	close(ending)
	s.must(t, itself, &command.SetLevel{Level: command.LevelEdits})
	s.sessions(t, 0x51)
	for _, c := range []command.Command{
		&command.Put{Key: "/zk/a"}, &command.Put{Key: "/zk/a/b"}, &command.Put{Key: "/zk/a/b/c"}, &command.DeleteRange{Key: "/zk/a/b/c"}, &command.DeleteRange{Key: "/zk/a/b"}, &command.Put{Key: "/zk/a"},
		&command.LeaseGrant{ID: 0xe1, TTL: 9}, &command.Put{Key: "/zk/a/e", Lease: 0xe1}, &command.Put{Key: "k/e", Lease: 0xe1},
		&command.Put{Key: "k/x/y"}, &command.DeleteRange{Key: "k/x/y"}, &command.LeaseRevoke{ID: 0xe1},
	} {
		s.must(t, itself, c)
	}
	served := New(Options{Cluster: &fakeCluster{}, Data: s, Open: true, Draining: ending})
	for query, want := range map[string]string{
		"name=/a&recursive=true&what=delete":                         "delete /a/b/c, delete /a/b, delete /a/e*",
		"name=/a&recursive=true&what=delete&depth=1&ephemeral=false": "delete /a/b",
		"name=/a&recursive=true&what=set,create&depth=1":             "create /a, create /a/b, set /a, create /a/e*",
		"name=/&recursive=true&depth=1":                              "create /a, set /a",
		"name=/a/e":                                                  "create /a/e*, delete /a/e*",
		"name=/a/e&ephemeral=false":                                  "",
		"name=/a&what=access":                                        "",
		"name=key:k&recursive=true&depth=1":                          "create key:k/e*, delete key:k/e*",
		"name=key:&recursive=true&ephemeral=false":                   "create key:k/x/y, delete key:k/x/y",
		"name=key:k/&recursive=true&what=delete":                     "delete key:k/x/y, delete key:k/e*",
	} {
		log := decoded[api.Change](t, askHandler(t, served, "log?"+query).Body.String())
		log = slices.DeleteFunc(log, func(c api.Change) bool { return c.Name.Path == "/" })
		slices.Reverse(log)
		watch := decoded[api.Change](t, askHandler(t, served, "watch?rev=1&"+query).Body.String())
		if changesText(log) != want || changesText(watch) != want {
			t.Errorf("%s:\nlog   %s\nwatch %s\nwant  %s", query, changesText(log), changesText(watch), want)
		}
	}
	for _, request := range []string{"log?name=/a&what=remove", "watch?name=/a&what=set,", "log?name=/a&ephemeral=no"} {
		if w := askHandler(t, served, request); w.Code != 400 {
			t.Errorf("%s: status %d, want 400", request, w.Code)
		}
	}
}

// TestLogOfRarePlaces: per_parent keeps a busy place from hiding the others, and rev ends the log at a revision.
func TestLogOfRarePlaces(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"app/config", "busy/1", "busy/2", "busy/3", "top", "busy/4"} {
		s.must(t, itself, &command.Put{Key: key})
	}
	served := New(Options{Cluster: &fakeCluster{}, Data: s, Open: true})
	for query, want := range map[string]string{
		"per_parent=2":         "create key:busy/4, create key:top, create key:busy/3, create key:app/config",
		"per_parent=1&limit=3": "create key:busy/4, create key:top, create key:app/config",
		"rev=3":                "create key:busy/1, create key:app/config",
		"rev=5&per_parent=1":   "create key:busy/3, create key:app/config",
	} {
		if got := changesText(decoded[api.Change](t, askHandler(t, served, "log?name=key:&recursive=true&"+query).Body.String())); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// steppedStore calls a function between the steps of a read.
type steppedStore struct {
	*store
	between func()
}

func (s steppedStore) Read(fn func(v state.View)) {
	v := s.machine.View()
	v.Yield = s.between
	fn(v)
}

// TestLogThatFindsNothing: changes that are not selected cost no allocation, the store is unlocked between steps, and
// the search ends with its client.
func TestLogThatFindsNothing(t *testing.T) {
	const changes = 10_000
	s := withManyNodes(t, changes)
	for _, query := range []string{"what=delete", "depth=1&what=set", "until=2020-01-01T00:00:00Z&what=set,create"} {
		steps, request := 0, "log?name=/services&recursive=true&search=memory&limit=50&"+query
		if n := testing.AllocsPerRun(1, func() { sendTo(t, steppedStore{s, func() { steps++ }}, "GET", request, "") }); n > changes/4 || steps < changes/256 {
			t.Errorf("%s: %.0f allocations and %d steps for %d changes", query, n, steps, changes)
		}
		ctx, cancel := context.WithCancel(t.Context())
		steps = 0
		New(Options{Cluster: &fakeCluster{}, Data: steppedStore{s, func() { steps++; cancel() }}, Open: true}).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/okapi/v1/"+request, nil))
		if cancel(); steps != 1 {
			t.Errorf("%s: %d steps, want 1 for a client that has gone", query, steps)
		}
	}
}

// scriptedChanges is a foreign server with some changes. A watch sends them, and then returns what after returns.
type scriptedChanges struct {
	ForeignData
	ForeignHistory
	all   []state.ItemChange
	after func() error
}

func (s scriptedChanges) Changes(_ context.Context, _ state.Subtree, _ int64, fn func(*state.ItemChange) bool) error {
	for i := range s.all {
		fn(&s.all[i])
	}
	return nil
}

func (s scriptedChanges) Watch(_ context.Context, _ state.Subtree, revision int64, ready func(), fn func(*state.ItemChange) bool) error {
	ready()
	for i := range s.all[revision:] {
		fn(&s.all[revision:][i])
	}
	return s.after()
}

func TestSelectedForeignChanges(t *testing.T) {
	s := scriptedChanges{after: func() error { return nil }, all: []state.ItemChange{
		{Item: state.Item{Name: "k/a"}, Kind: state.Created}, {Item: state.Item{Name: "k/a/b"}, Kind: state.Removed},
		{Item: state.Item{Name: "k/e"}, Kind: state.Removed, HadOwner: true}, {Item: state.Item{Name: "k/f", Owner: 1}, Kind: state.Written},
	}}
	etcd := NewForeign(Foreign{ForeignData: s, History: s})
	for query, want := range map[string]string{"what=delete&depth=1": "delete key:k/e*", "ephemeral=false": "create key:k/a, delete key:k/a/b", "what=access": ""} {
		for _, request := range []string{"log", "watch"} {
			if w := askHandler(t, etcd, request+"?name=key:k&recursive=true&"+query); changesText(decoded[api.Change](t, w.Body.String())) != want || w.Code != 200 {
				t.Errorf("%s %s: %s, want %s", request, query, w.Body, want)
			}
		}
	}
	if w := askHandler(t, NewForeign(Foreign{ForeignData: s}), "watch?name=/a&ephemeral=false"); w.Code != 501 {
		t.Errorf("a ZooKeeper: status %d, want 501", w.Code)
	}
}
