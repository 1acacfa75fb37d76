package follow

import (
	"context"
	"slices"
	"sync"
	"time"
)

// headStart is how long a server may be silent before another one is asked too.
const headStart = 500 * time.Millisecond

// race connects to one of several servers, so that a silent one does not hold up the others.
type race[T any] struct {
	servers []string
	connect func(ctx context.Context, server string) (T, error)
	// discard closes a connection that was not the first.
	discard func(T)
}

type raceResult[T any] struct {
	server int
	conn   T
	err    error
}

// run asks the servers in turn, and returns the first connection and its server. While one is silent, it asks the
// others again, because they may elect a new leader. If all have failed, the server is "", and each has an error.
func (r race[T]) run(ctx context.Context) (conn T, server string, errs []error) {
	ctx, cancel := context.WithCancel(ctx)
	n := len(r.servers)
	results, isPending := make(chan raceResult[T], n), make([]bool, n)
	var asking sync.WaitGroup
	defer func() {
		cancel()
		for asking.Wait(); len(results) > 0; {
			if late := <-results; late.err == nil {
				r.discard(late.conn)
			}
		}
	}()
	errs = make([]error, n)
	for turn, isDue := 0, true; slices.Contains(errs, nil); {
		if i := turn % n; isDue {
			if turn++; !isPending[i] {
				isPending[i] = true
				asking.Go(func() {
					conn, err := r.connect(ctx, r.servers[i])
					results <- raceResult[T]{i, conn, err}
				})
			}
		}
		select {
		case one := <-results:
			if one.err == nil {
				return one.conn, r.servers[one.server], nil
			}
			errs[one.server], isPending[one.server], isDue = one.err, false, turn < n
		case <-time.After(headStart):
			isDue = true
		}
	}
	return conn, "", errs
}
