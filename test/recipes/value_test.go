package recipes_test

import (
	"errors"
	"iter"
	"math"
	"sync"
	"testing"

	"github.com/okapi-kv/okapi/recipes"
)

func TestCounterAndIDs(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		var ids sync.Map
		var all sync.WaitGroup
		for range 3 {
			c := s.client()
			generator := c.IDGenerator("/ids", 4)
			all.Go(func() {
				for range 6 {
					must(c.Counter("/n").Add(s.ctx, -2))
					if id, twice := ids.LoadOrStore(must(generator.Next(s.ctx)), true); twice {
						t.Errorf("the id %d came twice", id)
					}
				}
			})
		}
		all.Wait()
		c := s.client()
		equal(t, must(c.Counter("/n").Get(s.ctx)), -36)
		equal(t, must(c.Counter("/ids").Get(s.ctx)), 24)
		equal(t, must(c.IDGenerator("/new", 10).Next(s.ctx)), 1)
		_, err := c.Counter("/n").Add(s.ctx, math.MinInt64)
		wantText(t, err, "overflows")
	})
}

func TestLostAnswerCountsAtMostOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		const delta = 0x4141414141414141
		must(c.Counter("/n").Add(s.ctx, 0))
		p.loseAnswer(map[bool]string{true: "AAAAAAAA", false: "4702111234474983745"}[s.scheme == "zk" && s.layout == recipes.Curator])
		if _, err := c.Counter("/n").Add(s.ctx, delta); err != nil {
			wantError(t, err, recipes.ErrUnknownOutcome)
		}
		equal(t, must(c.Counter("/n").Get(s.ctx)), delta) // Either the first attempt or the second has counted.
	})
}

func TestConfig(t *testing.T) {
	type limits struct{ Rate int }
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		config, text := recipes.NewConfig[limits](c, "/app/limits"), recipes.NewConfig[string](s.client(), "/app/limits")
		wantError(t, config.OnChange(s.ctx, func(limits) { t.Error("a call without a value") }), recipes.ErrNotFound)
		next, stop := iter.Pull2(config.Watch(s.ctx))
		defer stop()
		_, err, _ := next()
		wantError(t, err, recipes.ErrNotFound)

		ok(t, text.Set(s.ctx, `{"Rate": 1}`))
		value, _, _ := next()
		equal(t, value.Rate, 1)
		calls := make(chan limits, 10)
		ok(t, config.OnChange(s.ctx, func(l limits) { calls <- l }))
		equal(t, len(calls), 1)
		equal(t, (<-calls).Rate, 1)

		ok(t, text.Set(s.ctx, "{"))
		_, err, _ = next()
		wantText(t, err, "decode the value")
		ok(t, config.Set(s.ctx, limits{2}))
		equal(t, await(s, calls).Rate, 2)

		refusal := errors.New("no")
		wantError(t, config.Update(s.ctx, func(l limits) (limits, error) { return limits{}, refusal }), refusal)
		ok(t, config.Update(s.ctx, func(l limits) (limits, error) {
			if l.Rate == 2 {
				ok(t, text.Set(s.ctx, `{"Rate": 10}`)) // Another client writes in the meantime.
			}
			return limits{l.Rate + 1}, nil
		}))
		equal(t, must(text.Get(s.ctx)), `{"Rate":11}`)

		_ = c.Close() // It ends the watch, even if the server is slow.
		_, _, goesOn := next()
		equal(t, goesOn, false)
	})
}

func TestConfigDefault(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		config, seen := recipes.NewConfig[map[string]int](c, "/limits").WithDefault(map[string]int{"a": 1}), make(chan int, 3)
		ok(t, config.OnChange(s.ctx, func(limits map[string]int) { seen <- limits["a"] }))
		equal(t, await(s, seen), 1)
		ok(t, config.Update(s.ctx, func(limits map[string]int) (map[string]int, error) {
			limits["a"]++
			return limits, nil
		}))
		equal(t, await(s, seen), 2)
		ok(t, c.Barrier("/limits").Remove(s.ctx)) // It deletes the entry.
		equal(t, await(s, seen), 1)
	})
}
