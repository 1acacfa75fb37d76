package foreign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
	"github.com/okapi-kv/okapi/internal/interop/remote"
)

// Edit implements admin.ForeignData. It is one transaction.
func (e *etcd) Edit(ctx context.Context, c *command.Edit) (revision int64, err error) {
	for i := range c.Items {
		if c.Items[i].Node {
			return 0, refuseZnode(api.Name{Path: c.Items[i].Name})
		}
	}
	plan, refused := remote.PlanTxn(c)
	if refused.Code != state.OK {
		return 0, admin.RefuseEdit(refused, c)
	}
	var r *pb.TxnResponse
	for mayRetry := true; ; mayRetry = false {
		conn, err := e.connection(ctx)
		if err != nil {
			return 0, apiError(err, api.Name{})
		}
		limited, cancel := context.WithTimeout(conn.Context(ctx), etcdclient.RequestTimeout)
		r, err = pb.NewKVClient(conn).Txn(limited, remote.TxnRequest(&plan.Txn))
		e.noteCluster(r.GetHeader())
		cancel()
		if err == nil {
			break
		}
		if isError(err, rpctypes.ErrGRPCNoSpace) {
			return e.afterNoSpace(ctx, plan, c)
		}
		if lost := e.isLost(conn, err); !mayRetry || !lost || !isUndone(err) {
			return 0, e.editError(ctx, err, c)
		}
	}
	if r.Succeeded {
		return r.Header.Revision, nil
	}
	return 0, admin.RefuseEdit(plan.Refusal(remote.TxnResult(r)), c)
}

// afterNoSpace returns the outcome of an Edit that the etcd has answered with NOSPACE.
func (e *etcd) afterNoSpace(ctx context.Context, plan *remote.TxnPlan, c *command.Edit) (int64, error) {
	revision, err := plan.AppliedAt(func(key string) ([]byte, int64, error) {
		it, err := e.Item(ctx, api.Name{Key: key}, 0)
		if admin.IsAbsent(err) {
			err = nil
		}
		return it.Data, it.Revision, err
	})
	if err != nil {
		return 0, unknownOutcome("the quota of the etcd is used up")
	}
	if revision == 0 {
		return 0, refuseItem(c, 0, state.NoSpace)
	}
	return revision, nil
}

// refuseItem returns the error for an Edit that is refused because of one of its items.
func refuseItem(c *command.Edit, item int, code state.Code) error {
	return admin.RefuseEdit(remote.Refuse(item, code, ""), c)
}

// isUndone reports whether an error says that a change was certainly not made.
func isUndone(err error) bool {
	return !isUnreachable(err) || strings.HasPrefix(rpctypes.ErrorDesc(err), "connection error")
}

// editError returns the error for an Edit that an etcd has not made, or not answered.
func (e *etcd) editError(ctx context.Context, err error, c *command.Edit) error {
	text := strings.TrimPrefix(rpctypes.ErrorDesc(err), "etcdserver: ")
	switch {
	case isError(err, rpctypes.ErrGRPCPermissionDenied):
		allowed, _ := e.permitted(ctx, authpb.WRITE) // Without an answer, the first item is named.
		item := slices.IndexFunc(c.Items, func(it command.EditItem) bool {
			return !slices.ContainsFunc(allowed, func(r keyRange) bool { return r.from <= it.Name && (r.end == etcdclient.ToLast || it.Name < r.end) })
		})
		return refuseItem(c, max(item, 0), state.PermissionDenied)
	case isError(err, rpctypes.ErrGRPCTooManyOps, rpctypes.ErrGRPCRequestTooLarge),
		status.Code(err) == codes.ResourceExhausted && !isError(err, rpctypes.ErrGRPCRequestTooManyRequests):
		return tooLarge("--max-request-bytes, --max-txn-ops")
	case isError(err, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCRequestTooManyRequests), isUnreachable(err) && isUndone(err):
		return notDone(fmt.Sprintf("the etcd says %q", text))
	case status.Code(err) == codes.Unavailable, status.Code(err) == codes.DeadlineExceeded,
		errors.Is(err, context.DeadlineExceeded), status.Code(err) == codes.Canceled:
		return unknownOutcome(text)
	}
	return apiError(err, api.Name{})
}
