package foreign

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// isError reports whether an error is one of an etcd's errors.
func isError(err error, known ...error) bool {
	text := rpctypes.ErrorDesc(err)
	return err != nil && slices.ContainsFunc(known, func(one error) bool { return rpctypes.ErrorDesc(one) == text })
}

// isUnreachable reports whether the connection to a server was lost or could not be made.
func isUnreachable(err error) bool {
	return status.Code(err) == codes.Unavailable && !strings.HasPrefix(rpctypes.ErrorDesc(err), "etcdserver: ")
}

// apiError converts an error of an etcd to that of okapi's API. name is the item of the request; it may be zero.
func apiError(err error, name api.Name) error {
	switch {
	case err == nil:
		return nil
	case isError(err, rpctypes.ErrGRPCPermissionDenied):
		return admin.Unreadable(state.PermissionDenied, name)
	case isError(err, rpctypes.ErrGRPCUserEmpty):
		return admin.Refuse(http.StatusUnauthorized, api.CodeUnauthenticated, "this etcd requires a login: give --user name:password")
	case isError(err, rpctypes.ErrGRPCAuthFailed):
		return admin.Refuse(http.StatusUnauthorized, api.CodeUnauthenticated, "the etcd does not accept this user and password: check --user")
	case isError(err, rpctypes.ErrGRPCCompacted):
		return admin.Refuse(http.StatusGone, "compacted", "the etcd has compacted this revision, and no longer has what was there")
	case isError(err, rpctypes.ErrGRPCFutureRev):
		return admin.Unreadable(state.FutureRevision, name)
	case isError(err, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCTimeout, rpctypes.ErrGRPCTimeoutDueToLeaderFail,
		rpctypes.ErrGRPCTimeoutDueToConnectionLost, rpctypes.ErrGRPCLeaderChanged):
		return admin.Refuse(http.StatusServiceUnavailable, api.CodeTimeout, "the etcd has no leader: start its other members")
	case status.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return admin.Refuse(http.StatusServiceUnavailable, api.CodeTimeout, "the etcd has not answered in time: it may have no leader")
	}
	return errors.New(strings.TrimPrefix(rpctypes.ErrorDesc(err), "etcdserver: "))
}
