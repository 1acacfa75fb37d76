package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// etcd's clients compare the texts of errors. So where etcd has the same error, the text comes from its package
// rpctypes. Errors that only okapi has begin with "okapi: ".

// errTooManyRequests has the code Unknown, not ResourceExhausted. etcd maps its internal error to the client's form of
// it (server/etcdserver/api/v3rpc/util.go, toGRPCErrorMap), so clients get this code.
var errTooManyRequests = status.Error(codes.Unknown, rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests))

// errTransferTimeout is Unknown as well: etcd has no status for it (server/etcdserver/errors,
// ErrTimeoutLeaderTransfer).
var errTransferTimeout = status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")

// errNotBootstrapped can be retried: a member without settings gets them soon.
var errNotBootstrapped = status.Error(codes.Unavailable, "okapi: the cluster is not bootstrapped yet")

// refusal returns the status for the code of a command or read; nil for OK. detail names the key and the reason. It is
// sent only where etcd has no text of its own.
func refusal(code state.Code, detail string) error {
	switch code {
	case state.OK:
		return nil
	case state.KeyNotFound:
		return rpctypes.ErrGRPCKeyNotFound
	case state.LeaseNotFound:
		return rpctypes.ErrGRPCLeaseNotFound
	case state.LeaseExists:
		return rpctypes.ErrGRPCLeaseExist
	case state.Incomplete: // Clients repeat the read.
		return status.Error(codes.Unavailable, "okapi: the data are being copied from the followed server")
	case state.Compacted:
		return rpctypes.ErrGRPCCompacted
	case state.FutureRevision:
		return rpctypes.ErrGRPCFutureRev
	case state.NoSpace:
		return rpctypes.ErrGRPCNoSpace
	case state.PermissionDenied:
		return rpctypes.ErrGRPCPermissionDenied
	case state.AuthOld:
		// etcd drops the tokens of a user whose password changes, and of a deleted one
		return rpctypes.ErrGRPCInvalidAuthToken
	case state.UserEmpty:
		return rpctypes.ErrGRPCUserEmpty
	case state.UserNotFound:
		return rpctypes.ErrGRPCUserNotFound
	case state.UserExists:
		return rpctypes.ErrGRPCUserAlreadyExist
	case state.RoleEmpty:
		return rpctypes.ErrGRPCRoleEmpty
	case state.RoleNotFound:
		return rpctypes.ErrGRPCRoleNotFound
	case state.RoleExists:
		return rpctypes.ErrGRPCRoleAlreadyExist
	case state.RoleNotGranted:
		return rpctypes.ErrGRPCRoleNotGranted
	case state.PermissionNotGranted:
		return rpctypes.ErrGRPCPermissionNotGranted
	case state.InvalidAuthChange:
		return rpctypes.ErrGRPCInvalidAuthMgmt
	case state.NoRootUser:
		return rpctypes.ErrGRPCRootUserNotExist
	case state.NoRootRole:
		return rpctypes.ErrGRPCRootRoleNotExist
	case state.InvalidPath:
		return detailed(codes.InvalidArgument, code, detail)
	case state.TreeConflict, state.FollowsZooKeeper, state.FollowsEtcd:
		return detailed(codes.FailedPrecondition, code, detail)
	case state.QuotaExceeded:
		// etcd's "database space exceeded" would be wrong here: it sends operators to the NOSPACE alarm and to the
		// quota of plain keys.
		return detailed(codes.ResourceExhausted, code, detail)
	case state.TooMuchRead, state.TooManyAlarms, state.TooManyRights:
		return detailed(codes.ResourceExhausted, code, detail)
	case state.NotBootstrapped:
		return errNotBootstrapped
	case state.MemberNotFound:
		return rpctypes.ErrGRPCMemberNotFound
	case state.MemberExists:
		return rpctypes.ErrGRPCMemberExist
	case state.PeerURLTaken:
		return rpctypes.ErrGRPCPeerURLExist
	case state.NotCaughtUp:
		return rpctypes.ErrGRPCLearnerNotReady
	default:
		// These are codes of ZooKeeper requests and of internal commands. No etcd request leads to one.
		return detailed(codes.Internal, code, detail)
	}
}

// detailed returns a status with okapi's own text: the code, then the detail from the state machine.
func detailed(c codes.Code, code state.Code, detail string) error {
	if detail == "" {
		return status.Error(c, "okapi: "+code.String())
	}
	return status.Error(c, "okapi: "+code.String()+": "+telemetry.Line(detail))
}

// writeError returns the status for a proposal without a result. An expired context is "request timed out", and a
// cancelled one "request canceled", as in etcd (server/etcdserver/server.go, parseProposeCtxErr).
func writeError(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, context.Canceled):
		return rpctypes.ErrGRPCCanceled
	default:
		return outcomeError(err)
	}
}

// readError returns the status for a failed read index. request is the context that the client gave the request. If it
// has ended, the status is gRPC's own, as in etcd (server/etcdserver/api/v3rpc/util.go, togRPCError). Otherwise the
// server's time limit was over.
func readError(request context.Context, err error) error {
	if request.Err() != nil {
		return status.FromContextError(request.Err()).Err()
	}
	return writeError(err)
}

// outcomeError returns the status for a request without a result. If the request may still be carried out, the status
// is one of the timeouts: etcd's clients know that their outcome is open.
func outcomeError(err error) error {
	outcome, ok := errors.AsType[command.Outcome](err)
	if !ok {
		return status.Error(codes.Unknown, err.Error())
	}
	switch outcome {
	case command.NotDone:
		return rpctypes.ErrGRPCLeaderChanged
	case command.NoLeader:
		return rpctypes.ErrGRPCNoLeader
	case command.Stopped:
		return rpctypes.ErrGRPCStopped
	case command.TooLarge:
		return rpctypes.ErrGRPCRequestTooLarge
	case command.Overloaded:
		return errTooManyRequests
	case command.DiskFull:
		return rpctypes.ErrGRPCNoSpace
	case command.TimedOut:
		return rpctypes.ErrGRPCTimeout
	case command.Denied:
		return rpctypes.ErrGRPCPermissionDenied
	case command.TooMany: // etcd has no such limit
		return status.Error(codes.ResourceExhausted, "okapi: "+err.Error())
	default: // command.Unknown
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
}
