package registry

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/internal/store"
)

var errGone = store.ErrNoContact

// fakeGroup is one group in memory, for tests in fake time. The tests with real servers are in test/registry.
type fakeGroup struct {
	mu      sync.Mutex
	members map[string]recipes.Member
	shards  map[string]string
	// shardErr is the error of each use of a shard.
	shardErr error
	revision int64
	gone     bool
	// cause is the error of Watch while gone is true. Set it before the first watch.
	cause   error
	changed chan struct{}
}

func newFakeGroup() *fakeGroup {
	return &fakeGroup{members: map[string]recipes.Member{}, shards: map[string]string{}, cause: errGone, changed: make(chan struct{})}
}

// registry returns a Registry in which g is every service.
func (g *fakeGroup) registry(t *testing.T, opts *Options) *Registry {
	r := newRegistry("fake", func(string) group { return g }, func(path string) shard { return fakeShard{g, path} }, opts)
	t.Cleanup(func() { r.Close() })
	return r
}

func (g *fakeGroup) change(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *fakeGroup) setGone(gone bool) { g.change(func() { g.gone = gone }) }

func (g *fakeGroup) put(id string, value []byte) {
	g.change(func() {
		g.revision++
		g.members[id] = recipes.Member{ID: id, Value: value, Revision: g.revision}
	})
}

// add writes instances that are up. Their hosts are their IDs, unless they have an address.
func (g *fakeGroup) add(instances ...Instance) {
	for _, in := range instances {
		if in.Address == "" {
			in.Address = in.ID + ":80"
		}
		value, _ := encodeEntry("web", in.withDefaults(), time.Now())
		g.put(in.ID, value)
	}
}

func (g *fakeGroup) remove(ids ...string) {
	g.change(func() {
		for _, id := range ids {
			delete(g.members, id)
		}
	})
}

func (g *fakeGroup) state() (members []recipes.Member, gone bool, changed <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		members = append(members, g.members[id])
	}
	return members, g.gone, g.changed
}

// confirm waits until the servers are there.
func (g *fakeGroup) confirm(ctx context.Context) error {
	for ctx.Err() == nil {
		_, gone, changed := g.state()
		if !gone {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (g *fakeGroup) Join(ctx context.Context, id string, value []byte) (membership, error) {
	if err := g.confirm(ctx); err != nil {
		return nil, err
	}
	g.put(id, value)
	return fakeMembership{g, id}, nil
}

func (g *fakeGroup) Watch(ctx context.Context) iter.Seq2[[]recipes.Member, error] {
	return func(yield func([]recipes.Member, error) bool) {
		for ctx.Err() == nil {
			members, gone, changed := g.state()
			if gone && !yield(nil, g.cause) || !gone && !yield(members, nil) {
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

type fakeMembership struct {
	group *fakeGroup
	id    string
}

func (m fakeMembership) Set(ctx context.Context, value []byte) error {
	m.group.put(m.id, value)
	return m.group.confirm(ctx)
}

func (m fakeMembership) Leave(ctx context.Context) error {
	m.group.remove(m.id)
	return m.group.confirm(ctx)
}

type fakeShard struct {
	group *fakeGroup
	path  string
}

func (s fakeShard) Get(context.Context) (string, error) {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	if s.group.shardErr != nil {
		return "", s.group.shardErr
	}
	return s.group.shards[s.path], nil
}

func (s fakeShard) Update(_ context.Context, change func(string) (string, error)) (err error) {
	s.group.mu.Lock()
	defer s.group.mu.Unlock()
	if s.group.shardErr != nil {
		return s.group.shardErr
	}
	s.group.shards[s.path], err = change(s.group.shards[s.path])
	return err
}

// failShards sets the error of the shards, and wakes no watch.
func (g *fakeGroup) failShards(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shardErr = err
}

func named(ids ...string) []Instance {
	var out []Instance
	for _, id := range ids {
		out = append(out, Instance{ID: id, Address: id + ":80"}.withDefaults())
	}
	return out
}

// describe returns the IDs, each with its status unless that is Up.
func describe(instances []Instance) string {
	var words []string
	for _, in := range instances {
		words = append(words, strings.TrimSuffix(in.ID+"="+string(in.Status), "=up"))
	}
	return strings.Join(words, " ")
}

// wantList looks up "web" when all goroutines are at rest.
func wantList(t *testing.T, r *Registry, want string, source Source) List {
	t.Helper()
	synctest.Wait()
	list, err := r.Lookup(t.Context(), "web")
	if got := describe(list.Instances); err != nil || got != want || list.Source != source {
		t.Fatalf("list %q from %s (%v), want %q from %s", got, list.Source, err, want, source)
	}
	return list
}
