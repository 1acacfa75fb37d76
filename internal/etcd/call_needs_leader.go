package etcd

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// leaderWatch ends streams that require a leader when there has been none for a while
// (server/etcdserver/api/v3rpc/interceptor.go, monitorLeader). So a client on the wrong side of a partition goes to
// another member. A stalled copy ends only the watches, because renewals may still reach its source.
type leaderWatch struct {
	replica   Replica
	isStalled func() bool
	clock     clock.Clock
	// electionTimeout is the time between two checks.
	electionTimeout time.Duration

	mu      sync.Mutex
	streams map[*boundStream]struct{}
}

// missesMax is how many checks in a row may find no leader (interceptor.go, maxNoLeaderCnt). Connecting again costs a
// client more than waiting for an election.
const missesMax = 3

func newLeaderWatch(o Options) *leaderWatch {
	return &leaderWatch{
		replica: o.Replica, isStalled: o.IsStalled, clock: o.Clock, electionTimeout: o.ElectionTimeout, streams: map[*boundStream]struct{}{},
	}
}

// boundStream is a stream with a context of its own.
type boundStream struct {
	grpc.ServerStream
	method string
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// Context implements grpc.ServerStream.
func (b *boundStream) Context() context.Context { return b.ctx }

// serve runs the handler of a stream. If the stream ended for lack of a leader, it returns that error, whatever the
// handler returns.
func (l *leaderWatch) serve(srv any, s grpc.ServerStream, method string, next grpc.StreamHandler) error {
	b := &boundStream{ServerStream: s, method: method}
	b.ctx, b.cancel = context.WithCancelCause(s.Context())
	defer b.cancel(nil)
	l.mu.Lock()
	l.streams[b] = struct{}{}
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		delete(l.streams, b)
		l.mu.Unlock()
	}()
	err := next(srv, b)
	if cause := context.Cause(b.ctx); errors.Is(cause, rpctypes.ErrGRPCNoLeader) {
		return cause
	}
	return err
}

// runLeaderChecks checks for a leader until ctx is done.
func (l *leaderWatch) runLeaderChecks(ctx context.Context) error {
	timer := l.clock.NewTimer(l.electionTimeout)
	defer timer.Stop()
	for misses := 0; ; timer.Reset(l.electionTimeout) {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C():
		}
		misses++
		if l.replica.Status().LeaderID != 0 {
			misses = 0
		}
		if misses >= missesMax {
			l.endStreams("")
		} else if l.isStalled != nil && l.isStalled() {
			l.endStreams(pb.Watch_Watch_FullMethodName)
		}
	}
}

// endStreams ends the streams that require a leader. With a method, it ends only those.
func (l *leaderWatch) endStreams(method string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for b := range l.streams { // in any order
		if method == "" || b.method == method {
			b.cancel(rpctypes.ErrGRPCNoLeader)
		}
	}
}
