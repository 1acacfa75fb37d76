package zk

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// roundHook is a Replica that calls a function in each round.
type roundHook struct {
	Replica

	during func()
}

func (r roundHook) ReadIndex(context.Context) error {
	r.during()
	return nil
}

// This is TestSyncWaitsForItsOwnRound for the loop of a real server.
func TestSyncLoopBeginsAnotherRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := plainConn(t)
		sync := func() {
			c.receive((&jute.PathRequest{Path: "/"}).Append((&jute.RequestHeader{Xid: 1, Op: jute.OpSync}).Append(nil)), 0)
		}
		var waiting []int64
		c.srv.syncs.replica = roundHook{during: func() {
			if waiting = append(waiting, c.srv.syncs.pending.Load()); len(waiting) == 1 {
				sync()
			}
		}}
		sync()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if c.srv.syncs.run(ctx); !slices.Equal(waiting, []int64{1, 1}) {
			t.Errorf("the rounds have %v syncs, want one each", waiting)
		}
	})
}
