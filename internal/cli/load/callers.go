package load

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// runCallers runs each caller in a goroutine of its own. The callers make their requests by r.call.
func (r *run) runCallers(ctx context.Context) {
	const ahead = 1 << 16 // how many due requests can wait for a caller
	due := make(chan time.Duration, ahead)
	parallel.Run(r.Callers+1, func(i int) {
		switch {
		case i < r.Callers:
			r.callAll(ctx, i, due)
		case r.Rate > 0:
			r.pace(ctx, func(_ int64, at time.Duration) {
				select {
				case due <- at:
				case <-ctx.Done():
				}
			})
			close(due)
		}
	})
}

// callAll makes the requests of one caller.
func (r *run) callAll(ctx context.Context, caller int, dues <-chan time.Duration) {
	var one Request
	t := &r.tallies[caller%tallies]
	for ctx.Err() == nil {
		due := time.Since(r.began)
		if r.Rate > 0 {
			var more bool
			if due, more = <-dues; !more {
				return
			}
			if time.Since(r.began) >= r.ends {
				t.miss(1)
				continue
			}
		}
		n, more := r.draw(due)
		if !more {
			return
		}
		r.Make(n, &one)
		err := r.call(ctx, caller, &one)
		t.mu.Lock()
		t.note(r, one.Part, due, time.Since(r.began), err)
		t.mu.Unlock()
	}
}
