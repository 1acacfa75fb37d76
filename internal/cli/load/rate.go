package load

import (
	"context"
	"time"
)

// pace calls begin for each request when it is due. Requests are due at even intervals, however long begin takes.
func (r *run) pace(ctx context.Context, begin func(n int64, due time.Duration)) {
	const most = 100 * time.Millisecond // so that the end of ctx is noticed
	for n := int64(0); (r.Requests == 0 || n < r.Requests) && ctx.Err() == nil; n++ {
		due := time.Duration(float64(n) / r.Rate * float64(time.Second))
		if due >= r.ends {
			return
		}
		for wait := due - time.Since(r.began); wait > 0; wait = due - time.Since(r.began) {
			sleep(min(wait, most))
			if ctx.Err() != nil {
				return
			}
		}
		begin(n, due)
	}
}
