package etcd

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// kvServer serves etcdserverpb.KV.
type kvServer struct {
	pb.UnimplementedKVServer

	replica         Replica
	authn           *auth.Authenticator
	maxRequestBytes int
	maxTxnOps       int
	minLeaseTTL     int64     // s
	random          io.Reader // for the ids of leases
	requestTimeout  time.Duration
	metrics         *telemetry.Metrics
	clock           clock.Clock
	audit           auditor
	scans           budget.Turns
	sharedScans     scanPlaces // of all calls without a gRPC connection
	lists           sync.Pool  // lists that a range can reuse, see emptyList
}

// storeCalls returns the calls that need one command or one read of the store, with a function that makes an empty
// request of each. direct serves those that need not wait, and kvServer.serve all others.
func storeCalls() map[string]func() proto.Message {
	return map[string]func() proto.Message{
		pb.KV_Range_FullMethodName:          func() proto.Message { return new(pb.RangeRequest) },
		pb.KV_Put_FullMethodName:            func() proto.Message { return new(pb.PutRequest) },
		pb.KV_DeleteRange_FullMethodName:    func() proto.Message { return new(pb.DeleteRangeRequest) },
		pb.KV_Txn_FullMethodName:            func() proto.Message { return new(pb.TxnRequest) },
		pb.KV_Compact_FullMethodName:        func() proto.Message { return new(pb.CompactionRequest) },
		pb.Lease_LeaseGrant_FullMethodName:  func() proto.Message { return new(pb.LeaseGrantRequest) },
		pb.Lease_LeaseRevoke_FullMethodName: func() proto.Message { return new(pb.LeaseRevokeRequest) },
	}
}

// service returns one of etcd's services, changed so that serve handles its storeCalls. Their answers are encoded
// straight from the store's data. A message with an object for each key would take longer to build and encode than
// reading the keys takes.
func (k *kvServer) service(etcds grpc.ServiceDesc) *grpc.ServiceDesc {
	calls := storeCalls()
	etcds.Methods = slices.Clone(etcds.Methods)
	for i := range etcds.Methods {
		path := "/" + etcds.ServiceName + "/" + etcds.Methods[i].MethodName
		request, ok := calls[path]
		if !ok {
			continue
		}
		etcds.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
			r := request()
			if err := decode(r); err != nil {
				return nil, err
			}
			return around(ctx, r, &grpc.UnaryServerInfo{Server: srv, FullMethod: path}, func(ctx context.Context, _ any) (any, error) {
				return k.serve(ctx, r)
			})
		}
	}
	return &etcds
}

// serve carries out one of the storeCalls, and waits for whatever it needs.
func (k *kvServer) serve(ctx context.Context, r proto.Message) (any, error) {
	ranged, ok := r.(*pb.RangeRequest)
	if !ok {
		a, err := k.write(ctx, r)
		if err != nil {
			return nil, err // a nil *answer in an interface would not be nil
		}
		return a, nil
	}
	one, err := k.rangeOf(ctx, ranged)
	if err != nil {
		return nil, err
	}
	status := k.replica.Status()
	return newRangeMessage(&status, one, k), nil
}

// rangeOf checks a range request and reads its result.
func (k *kvServer) rangeOf(ctx context.Context, r *pb.RangeRequest) (*rangeRead, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	return k.readRange(ctx, r)
}

// RangeStream implements etcdserverpb.KVServer.
func (k *kvServer) RangeStream(r *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	if err := checkRangeStream(r); err != nil {
		return err
	}
	one, err := k.readRange(stream.Context(), r)
	if err != nil {
		return err
	}
	return sendChunks(stream, k.header(one.revision), &one.RangeResult, k.maxRequestBytes)
}

// write carries out a request that becomes one command. A read-only txn needs no command.
func (k *kvServer) write(ctx context.Context, r proto.Message) (*answer, error) {
	cmd, err := k.commandOf(r)
	if err != nil {
		return nil, err
	}
	if t, ok := r.(*pb.TxnRequest); ok && readOnly(t) {
		return k.readTxn(ctx, t, cmd.(*command.Txn))
	}
	result, err := k.propose(ctx, r, cmd)
	if err != nil {
		return nil, err
	}
	return &answer{k.replica.Status(), result.Revision, result.Body}, nil
}

// commandOf checks a request and returns its command.
func (k *kvServer) commandOf(r proto.Message) (command.Command, error) {
	switch r := r.(type) {
	case *pb.PutRequest:
		if err := checkPut(r); err != nil {
			return nil, err
		}
		return translatePut(r), nil
	case *pb.DeleteRangeRequest:
		if err := checkDeleteRange(r); err != nil {
			return nil, err
		}
		return translateDeleteRange(r), nil
	case *pb.TxnRequest:
		if err := checkTxn(r, k.maxTxnOps); err != nil {
			return nil, err
		}
		return translateTxn(r), nil
	case *pb.CompactionRequest:
		return translateCompact(r), nil
	case *pb.LeaseRevokeRequest:
		return translateLeaseRevoke(r), nil
	case *pb.LeaseGrantRequest:
		if err := checkLeaseGrant(r); err != nil {
			return nil, err
		}
		cmd := translateLeaseGrant(r, k.minLeaseTTL)
		if cmd.ID != 0 {
			return cmd, nil
		}
		var err error
		cmd.ID, err = k.drawLeaseID()
		return cmd, err
	}
	invariant.Assert(false, "a request that changes the store has a command", r)
	return nil, nil
}

// propose proposes the command of a request and waits for its result, at most for the request timeout. Its error is the
// status for the client.
func (k *kvServer) propose(ctx context.Context, r proto.Message, cmd command.Command) (state.Result, error) {
	who, err := identify(ctx, k.authn)
	if err == nil {
		err = k.checkSize(r, cmd)
	}
	if err != nil {
		k.audit.note(who, r, err)
		return state.Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, k.requestTimeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		result, err := k.replica.Propose(ctx, who, cmd)
		if mayRetry(err, attempts) && ctx.Err() == nil {
			continue
		}
		return result, resultError(&result, err)
	}
}

// attemptsMax is how often a command is proposed, each time to another leader.
const attemptsMax = 5

// mayRetry reports whether a failed command may be proposed again: the leader has changed, and the command was
// certainly not done.
func mayRetry(err error, attempts int) bool {
	return errors.Is(err, command.NotDone) && attempts < attemptsMax
}

// resultError returns the status for a command that was refused or has no result; nil if it was done.
func resultError(r *state.Result, err error) error {
	if err != nil {
		return writeError(err)
	}
	return refusal(r.Code, r.Detail)
}

// bodyOf returns the body of a result. Commands with nothing to return leave it out.
func bodyOf[T any](r *state.Result) *T {
	if r.Body == nil {
		return new(T)
	}
	body, ok := r.Body.(*T)
	invariant.Assert(ok, "a command is answered by the result of its kind")
	return body
}

// header returns the header of a response at a revision of the store.
func (k *kvServer) header(revision int64) *pb.ResponseHeader {
	return header(k.replica.Status(), revision)
}

// revision returns the newest revision of this member.
func (k *kvServer) revision() (revision int64) {
	k.replica.Read(func(v state.View) { revision = v.Revision() })
	return revision
}

// role returns the role of a member. ok is false if there is no member with that id.
func (k *kvServer) role(id uint64) (role command.Role, ok bool) {
	k.replica.Read(func(v state.View) {
		var m state.Member
		m, ok = v.Members().ByID(id)
		role = m.Role
	})
	return role, ok
}
