package recipes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/recipes"
)

// The hold ends after the client's own check, so only the servers can refuse the write.
func TestServersCheckTheGuard(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		hold := must(c.Mutex("/lock").Lock(s.ctx))
		equal(t, hold.Path(), s.entries("/lock/")[0])
		config, counter, queue := recipes.NewConfig[int](c, "/value").Guarded(hold), c.Counter("/n").Guarded(hold), c.Queue("/jobs").Guarded(hold)
		ok(t, errors.Join(config.Set(s.ctx, 1), errorOf(counter.Add(s.ctx, 1)), queue.Put(s.ctx, nil)))
		item := must(queue.Take(s.ctx))
		wantError(t, config.Update(s.ctx, func(int) (int, error) {
			s.deleteEntries("/lock/")
			return 2, errorOf(c.Mutex("/lock").Lock(s.ctx))
		}), recipes.ErrLost)
		for _, err := range []error{
			config.Set(s.ctx, 3), errorOf(counter.Add(s.ctx, 1)), queue.Put(s.ctx, nil), queue.PutOnce(s.ctx, "key", nil),
			item.Done(s.ctx), errorOf(queue.Take(s.ctx)), c.PriorityQueue("/jobs").Guarded(hold).Put(s.ctx, nil, 1),
		} {
			wantError(t, err, recipes.ErrLost)
		}
		equal(t, fmt.Sprint(must(config.Get(s.ctx)), must(counter.Get(s.ctx)), must(queue.Len(s.ctx))), "1 1 1")
		wantText(t, queue.Guarded(nil).Put(s.ctx, nil), "must be a hold")
	})
}

// A holder does not notice a write to its entry, so these calls reach the servers.
func TestEachWriteCarriesTheGuard(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		q := c.Queue("/jobs")
		ok(t, q.Put(s.ctx, nil))
		for _, write := range []func(*recipes.Hold) error{
			func(h *recipes.Hold) error { return errorOf(c.Counter("/n").Guarded(h).Add(s.ctx, 1)) },
			func(h *recipes.Hold) error { return q.Guarded(h).Put(s.ctx, nil) },
			func(h *recipes.Hold) error { return q.Guarded(h).PutOnce(s.ctx, "key", nil) },
			func(h *recipes.Hold) error { return errorOf(q.Guarded(h).Take(s.ctx)) },
		} {
			hold := must(c.Semaphore("/permits", 1).Acquire(s.ctx))
			ok(t, recipes.NewConfig[string](c, strings.TrimPrefix(hold.Path(), s.prefix)).Set(s.ctx, "changed"))
			wantError(t, write(hold), recipes.ErrLost)
		}
	})
}

func TestTakeEndsWithItsGuard(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		hold := must(c.Mutex("/lock").Lock(s.ctx))
		take := later(func() (*recipes.Item, error) { return c.Queue("/jobs").Guarded(hold).Take(s.ctx) })
		for range 5 { // The Take is idle after these round trips.
			wantError(t, errorOf(c.Queue("/jobs").TryTake(s.ctx)), recipes.ErrEmpty)
		}
		ok(t, hold.Release(s.ctx))
		wantError(t, await(s, take).err, recipes.ErrReleased)
	})
}
