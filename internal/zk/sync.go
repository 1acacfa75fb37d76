package zk

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/rounds"
)

// syncTimeout bounds one round, which is one call of ReadIndex. If a round fails, the connections whose syncs were part
// of it are closed, as ZooKeeper does when it loses the leader.
const syncTimeout = 10 * time.Second

// syncs carries out the sync requests of all connections. The limit of requests for each connection bounds their
// number.
type syncs struct {
	replica Replica
	rounds  *rounds.Rounds[waitingSync]
	// pending is the number of syncs that are not finished.
	pending atomic.Int64
}

// waitingSync is the sync that is item n of a connection.
type waitingSync struct {
	conn *conn
	n    uint64
}

func newSyncs(r Replica) *syncs { return &syncs{replica: r, rounds: rounds.New[waitingSync](nil)} }

// add makes the sync that is item n of c part of the next round.
func (s *syncs) add(c *conn, n uint64) {
	s.pending.Add(1)
	if one := (waitingSync{c, n}); !s.rounds.Join(one) {
		s.finish([]waitingSync{one}, errShutdown)
	}
}

// run does one round after the other until ctx ends. Syncs that still wait then fail.
func (s *syncs) run(ctx context.Context) {
	left := s.rounds.Run(ctx, syncTimeout, s.replica.ReadIndex, func(waiting []waitingSync, err error) {
		if err != nil {
			err = fmt.Errorf("read index: %w", err)
		}
		s.finish(waiting, err)
	})
	s.finish(left, errShutdown)
}

func (s *syncs) finish(waiting []waitingSync, err error) {
	s.pending.Add(-int64(len(waiting)))
	for _, w := range waiting {
		w.conn.inbox.complete(w.n, state.Result{}, err)
	}
}
