package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// errLinkEnded is the result of a renewal that must be sent again.
var errLinkEnded = errors.New("the keep-alive stream has ended")

// link is a connection with a token that its server has accepted, and one keep-alive stream for all leases. It ends
// when one of the three fails. Other calls and watches that are under way go on.
type link struct {
	token    string
	ctx      context.Context
	end      context.CancelFunc
	renewals chan renewal

	mu sync.Mutex
	// pending has the renewals without an answer, oldest first. A few for each lease are the bound: callers wait, and
	// leave a server that does not answer.
	pending []renewal
}

// renewal is one request on the keep-alive stream.
type renewal struct {
	lease  int64
	result chan error // has room for the one result
}

func newLink(ctx context.Context, token string) *link {
	l := &link{token: token, renewals: make(chan renewal)}
	l.ctx, l.end = context.WithCancel(ctx)
	return l
}

// callContext returns the context for a call over the link.
func (l *link) callContext(ctx context.Context) context.Context {
	return clientv3.WithRequireLeader(withToken(ctx, l.token))
}

// renew renews a lease once. It returns rpctypes.ErrLeaseNotFound if the lease has ended.
func (l *link) renew(ctx context.Context, lease clientv3.LeaseID) error {
	r := renewal{int64(lease), make(chan error, 1)}
	select {
	case l.renewals <- r:
	case <-l.ctx.Done():
		return errLinkEnded
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-r.result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// serve returns when the link has ended.
func (l *link) serve(conn *grpc.ClientConn) {
	var renewing sync.WaitGroup
	renewing.Go(func() { l.serveRenewals(conn) })
	conn.WaitForStateChange(l.ctx, connectivity.Ready)
	l.end()
	renewing.Wait()
	for _, r := range l.pending {
		r.result <- errLinkEnded
	}
}

// serveRenewals sends renewals until the link ends. It opens the stream for the first one.
func (l *link) serveRenewals(conn *grpc.ClientConn) {
	r, ok := l.nextRenewal()
	if !ok {
		return
	}
	stream, err := etcdserverpb.NewLeaseClient(conn).LeaseKeepAlive(l.callContext(l.ctx))
	if err != nil {
		l.end()
		return
	}
	var receiving sync.WaitGroup
	receiving.Go(func() { l.receive(stream) })
	for ; ok; r, ok = l.nextRenewal() {
		_ = stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: r.lease}) // Recv returns the reason.
	}
	receiving.Wait()
}

// nextRenewal waits for a renewal, and makes it pending. ok is false if the link has ended.
func (l *link) nextRenewal() (r renewal, ok bool) {
	select {
	case r = <-l.renewals:
	case <-l.ctx.Done():
		return r, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, r)
	return r, true
}

// receive hands out the answers. etcd's gRPC proxy sends those for different leases in any order. An error is only
// about the oldest request: the user may lack the permission for that one lease.
func (l *link) receive(stream etcdserverpb.Lease_LeaseKeepAliveClient) {
	defer l.end()
	for {
		answer, err := stream.Recv()
		if err != nil {
			l.answer(func(renewal) bool { return true }, rpctypes.Error(err))
			return
		}
		if answer.TTL <= 0 {
			err = rpctypes.ErrLeaseNotFound
		}
		l.answer(func(r renewal) bool { return r.lease == answer.ID }, err)
	}
}

// answer completes the oldest renewal that matches.
func (l *link) answer(matches func(renewal) bool, result error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.pending, matches); i >= 0 {
		l.pending[i].result <- result
		l.pending = slices.Delete(l.pending, i, i+1)
	}
}
