package follow

import (
	"context"
	"slices"
	"sync"
	"time"
)

// headStart is how long a server may be silent before another one is asked too.
const headStart = 500 * time.Millisecond

// Race connects to one of several servers, so that a silent one does not hold up the others.
type Race[T any] struct {
	Servers []string
	Connect func(ctx context.Context, server string) (T, error)
	// Discard closes a connection that was not the first.
	Discard func(T)
}

type raceResult[T any] struct {
	server int
	conn   T
	err    error
}

// Run asks the servers in turn, and returns the first connection and its server. While one is silent, it asks the
// others again, because they may elect a new leader. If all have failed, the server is "", and each has an error.
func (r Race[T]) Run(ctx context.Context) (conn T, server string, errs []error) {
	ctx, cancel := context.WithCancel(ctx)
	n := len(r.Servers)
	results, isPending := make(chan raceResult[T], n), make([]bool, n)
	var asking sync.WaitGroup
	defer func() {
		cancel()
		for asking.Wait(); len(results) > 0; {
			if late := <-results; late.err == nil {
				r.Discard(late.conn)
			}
		}
	}()
	errs = make([]error, n)
	for turn, isDue := 0, true; slices.Contains(errs, nil); {
		if i := turn % n; isDue {
			if turn++; !isPending[i] {
				isPending[i] = true
				asking.Go(func() {
					conn, err := r.Connect(ctx, r.Servers[i])
					results <- raceResult[T]{i, conn, err}
				})
			}
		}
		select {
		case one := <-results:
			if one.err == nil {
				return one.conn, r.Servers[one.server], nil
			}
			errs[one.server], isPending[one.server], isDue = one.err, false, turn < n
		case <-time.After(headStart):
			isDue = true
		}
	}
	return conn, "", errs
}
