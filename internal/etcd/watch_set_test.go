package etcd

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// The answers of a watchSet must be the same as those of a walk through all watches.
func TestWatchSet(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		s, all := newWatchSet(), map[int64]*watcher{}
		store, next := int64(1), int64(0)
		one := func() *watcher { return all[rapid.Int64Range(0, next).Draw(t, "id")] }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				w := &watcher{id: next, weight: rapid.IntRange(1, 3).Draw(t, "weight"), sentRevision: store, requestedStart: rapid.Int64Range(0, store+3).Draw(t, "asked")}
				s.add(w)
				all[w.id] = w
				next++
			},
			"end": func(*rapid.T) {
				if w := one(); w != nil && !w.ended {
					s.end(w)
				}
			},
			"cancel": func(t *rapid.T) {
				w := one()
				if w == nil {
					return
				}
				if s.cancel(w.id) != w || !w.ended {
					t.Errorf("watch %d was not cancelled", w.id)
				}
				delete(all, w.id)
			},
			"catch up": func(t *rapid.T) {
				if w := one(); w != nil && !w.ended {
					s.catchUp(w, rapid.Bool().Draw(t, "behind"))
				}
			},
			"write": func(*rapid.T) { store++ },
			"fill": func(t *rapid.T) {
				live := 0
				for id, w := range all {
					if w.ended {
						delete(all, id)
					} else {
						live += w.weight
					}
				}
				if s.fits(1, live) || !s.fits(1, live+1) {
					t.Errorf("live watches weigh %d, and the set %d", live, s.weight)
				}
			},
			"": func(t *rapid.T) {
				some, behind, weight := false, false, 0
				for id, w := range all {
					if !s.has(id) {
						t.Errorf("there is no watch %d", id)
					}
					weight += w.weight
					some = some || !w.ended
					behind = behind || !w.ended && (w.behind || w.requestedStart > store)
				}
				if synced := s.synced(store); synced != (some && !behind) || s.weight != weight || len(s.live)+len(s.ended) != len(all) {
					t.Errorf("synced at %d: %v, weight %d; want %v, %d, and the watches %v", store, synced, s.weight, some && !behind, weight, all)
				}
			},
		})
	})
}
