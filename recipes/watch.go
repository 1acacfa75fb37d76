package recipes

import (
	"context"
	"iter"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// observation describes one read of a watched value.
type observation struct {
	// revision and value tell one state from the next.
	revision int64
	value    string
	// wait is nil if the error is about the read, and not about what was read.
	wait store.Waiter
	err  error
}

// watchValue yields the result of read, and again whenever it has changed.
func watchValue[T any](ctx context.Context, c *Client, read func(context.Context) (T, observation)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		watching, cancel := store.Both(ctx, c.ctx)
		defer cancel()
		for last := (observation{revision: -1}); ; {
			value, now := read(ctx)
			if watching.Err() != nil {
				return
			}
			if now.wait == nil {
				yield(value, now.err)
				return
			}
			if (now.revision != last.revision || now.value != last.value) && !yield(value, now.err) {
				return
			}
			last = now
			if !c.begin() {
				return
			}
			_ = now.wait(watching) // The next round sees if the context has ended.
			c.active.Done()
		}
	}
}
