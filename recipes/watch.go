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

// watchValue yields the result of read, and again whenever it has changed. It repeats a read that has failed.
func watchValue[T any](ctx context.Context, r recipe, read func(context.Context) (T, observation)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		c := r.client
		watching, cancel := store.MergeCancel(ctx, c.ctx)
		defer cancel()
		backoff := store.Backoff{Max: c.settings.TTL}
		for last := (observation{revision: -1}); ; {
			value, now := read(ctx)
			if watching.Err() != nil {
				return
			}
			if now.wait == nil {
				now.revision, now.value, now.wait = 0, now.err.Error(), backoff.Wait
			}
			isNew := now.revision != last.revision || now.value != last.value
			if last = now; isNew && !yield(value, now.err) || r.invalid != nil || !c.begin() {
				return
			}
			_ = now.wait(watching) // The next round sees if the context has ended.
			c.active.Done()
		}
	}
}
