package server

import (
	"context"
	"time"
)

// pollInterval is the time between two checks of the replica's status.
const pollInterval = 10 * time.Millisecond

// pollUntil waits until reached returns true, or ctx ends.
func pollUntil(ctx context.Context, reached func() bool) error {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for !reached() {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
