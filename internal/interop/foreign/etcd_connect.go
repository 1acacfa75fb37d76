package foreign

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/connectivity"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

const (
	// chooseTimeout is how long chooseServer waits for a server that has a leader.
	chooseTimeout = 3 * time.Second
	// chooseEvery is the time between two looks at the connections.
	chooseEvery = 5 * time.Millisecond
)

// chooseServer sets e.current to a server that has a leader, or else to one that answers. It returns an error if there
// is none. e.mu must be held, unless nobody else uses e.
//
// It connects to all servers at the same time, and a connection to a server that hangs is never ready. So a server that
// is down costs no time if another one answers.
func (e *etcd) chooseServer(ctx context.Context) (err error) {
	e.current, e.loggedIn, e.leaderless = nil, false, true
	ctx, cancel := context.WithTimeout(ctx, chooseTimeout)
	defer cancel()
	for _, conn := range e.conns {
		conn.Connect()
	}
	poll := time.NewTicker(chooseEvery)
	defer poll.Stop()
	for open := slices.Clone(e.conns); len(open) > 0; {
		i := slices.IndexFunc(open, isReadyOrFailed)
		if i < 0 {
			select {
			case <-poll.C:
				continue
			case <-ctx.Done():
				err = cmp.Or(err, ctx.Err())
			}
			break
		}
		// Without a login, a newer etcd refuses this request, but only if it has a leader.
		_, refusal := pb.NewMaintenanceClient(open[i]).Status(open[i].Context(ctx), &pb.StatusRequest{})
		switch {
		case isError(refusal, rpctypes.ErrGRPCNoLeader):
			e.current = open[i]
		case refusal == nil || isError(refusal, rpctypes.ErrGRPCUserEmpty):
			e.current, e.leaderless = open[i], false
			return nil
		default:
			err = refusal
		}
		open = slices.Delete(open, i, i+1)
	}
	if e.current != nil {
		return nil
	}
	return err
}

// isReadyOrFailed reports whether a connection has been made, or has failed.
func isReadyOrFailed(c *etcdclient.Conn) bool {
	s := c.GetState()
	return s == connectivity.Ready || s == connectivity.TransientFailure
}

// connection returns the connection for requests. The user is logged in.
func (e *etcd) connection(ctx context.Context) (*etcdclient.Conn, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.current == nil {
		if err := e.chooseServer(ctx); err != nil {
			return nil, err
		}
	}
	if e.user != "" && !e.loggedIn {
		// Without users, everybody may do everything.
		if err := e.current.Login(ctx, e.user, e.password); err != nil && !isError(err, rpctypes.ErrGRPCAuthNotEnabled) {
			return nil, err
		}
		e.loggedIn = true
	}
	return e.current, nil
}

// read calls fn with a context for one request that changes nothing. If the server is lost, it calls fn again with a
// connection to another one.
func (e *etcd) read(ctx context.Context, fn func(ctx context.Context, conn *etcdclient.Conn) error) error {
	for mayRetry := true; ; mayRetry = false {
		conn, err := e.connection(ctx)
		if err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(conn.Context(ctx), etcdclient.RequestTimeout)
		if admin.IsStale(ctx) {
			limited, cancel = context.WithTimeout(conn.LocalContext(ctx), etcdclient.RequestTimeout)
		}
		err = fn(limited, conn)
		cancel()
		if !mayRetry || !e.isLost(conn, err) {
			return err
		}
	}
}

// isLost reports whether an error says that another connection is needed. The next request makes it.
func (e *etcd) isLost(conn *etcdclient.Conn, err error) bool {
	if !isError(err, rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCAuthOldRevision, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCStopped) &&
		!isUnreachable(err) {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.current == conn {
		if e.leaderless && isError(err, rpctypes.ErrGRPCNoLeader) {
			return false
		}
		e.current = nil
	}
	return true
}
