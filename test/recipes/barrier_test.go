package recipes_test

import (
	"context"
	"testing"

	"github.com/okapi-kv/okapi/recipes"
)

// returning adapts a call without a result to blocks and later.
func returning(call func(context.Context) error) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) { return true, call(ctx) }
}

func TestBarrier(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		b, setter := s.client().Barrier("/gate"), s.client()
		ok(t, b.Wait(s.ctx))
		ok(t, setter.Barrier("/gate").Set(s.ctx))
		ok(t, setter.Barrier("/gate").Set(s.ctx))
		_ = setter.Close() // The barrier outlives it.
		waiting := later(func() (bool, error) { return true, b.Wait(s.ctx) })
		blocks(s, returning(b.Wait))
		equal(t, len(waiting), 0)
		ok(t, b.Remove(s.ctx))
		ok(t, b.Remove(s.ctx))
		await(s, waiting).get(t)
	})
}

func TestDoubleBarrier(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		b := s.client().DoubleBarrier("/round", 2)
		blocks(s, s.client().DoubleBarrier("/other", 2).Enter)
		entering := later(func() (*recipes.Participant, error) { return b.Enter(s.ctx) })
		second := must(b.Enter(s.ctx))
		first := await(s, entering).get(t)
		blocks(s, returning(first.Leave))
		ok(t, second.Context().Err())
		ok(t, second.Leave(s.ctx))
		ok(t, first.Leave(s.ctx))
		blocks(s, b.Enter) // Nothing is left that lets a participant through.
	})
}
