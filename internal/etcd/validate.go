package etcd

import (
	"encoding/base64"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The checks of this file and their order are those of etcd's server/etcdserver/api/v3rpc/key.go, unless a comment
// names another file. They do not depend on the state.

var (
	errStreamSorted   = status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	errStreamFiltered = status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	// errTxnDepth is okapi's own. etcd limits the depth only by max-txn-ops.
	errTxnDepth = status.Errorf(codes.InvalidArgument, "okapi: txn requests are nested deeper than %d", command.MaxTxnDepth)
)

// checkRange refuses a range without a key, or with an unknown sort option.
func checkRange(r *pb.RangeRequest) error {
	if len(r.GetKey()) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if _, known := pb.RangeRequest_SortOrder_name[int32(r.GetSortOrder())]; !known {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	if _, known := pb.RangeRequest_SortTarget_name[int32(r.GetSortTarget())]; !known {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

// checkRangeStream refuses ranges that cannot be answered chunk by chunk, in the order of the keys.
func checkRangeStream(r *pb.RangeRequest) error {
	if err := checkRange(r); err != nil {
		return err
	}
	byKey := r.SortTarget == pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_ASCEND
	if r.SortOrder != pb.RangeRequest_NONE && !byKey {
		return errStreamSorted
	}
	if r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0 {
		return errStreamFiltered
	}
	return nil
}

// checkPut refuses a put without a key, and one that has a value or lease and also asks to keep the old one.
func checkPut(r *pb.PutRequest) error {
	if len(r.GetKey()) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if r.GetIgnoreValue() && len(r.GetValue()) != 0 {
		return rpctypes.ErrGRPCValueProvided
	}
	if r.GetIgnoreLease() && r.GetLease() != 0 {
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

// checkDeleteRange refuses a delete without a key.
func checkDeleteRange(r *pb.DeleteRangeRequest) error {
	if len(r.GetKey()) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return nil
}

// checkTxn refuses a txn with too many operations, with a malformed one, or with two writes to the same key. It checks
// the shape first: that limits the depth of nesting, and so the cost of finding duplicates.
func checkTxn(r *pb.TxnRequest, maxOps int) error {
	if err := checkTxnShape(r, maxOps, command.MaxTxnDepth); err != nil {
		return err
	}
	if _, err := writesOf(r.GetSuccess()); err != nil {
		return err
	}
	_, err := writesOf(r.GetFailure())
	return err
}

// checkTxnShape checks the lists of a txn, and everything nested in them. Only the longest of the three lists counts. A
// nested txn may have as many operations as the outer one leaves of the limit. depth is the number of levels that the
// txn may have.
func checkTxnShape(r *pb.TxnRequest, maxOps, depth int) error {
	if depth == 0 {
		return errTxnDepth
	}
	longest := max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure()))
	if longest > maxOps {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, c := range r.GetCompare() {
		if len(c.GetKey()) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
	}
	for _, branch := range [2][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			if err := checkOp(op, maxOps-longest, depth-1); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOp checks one operation of a txn. For an empty one, etcd's text is "key not found".
func checkOp(op *pb.RequestOp, maxOps, depth int) error {
	switch o := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return checkRange(o.RequestRange)
	case *pb.RequestOp_RequestPut:
		return checkPut(o.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return checkDeleteRange(o.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return checkTxnShape(o.RequestTxn, maxOps, depth)
	default:
		return rpctypes.ErrGRPCKeyNotFound
	}
}

// leaseTTLMax is the longest TTL of a lease, in seconds (server/lease/lessor.go, MaxLeaseTTL).
const leaseTTLMax = 9_000_000_000

// checkLeaseGrant refuses a TTL that is too long. Short ones are raised later. etcd checks this when it applies the
// request, with the same effect.
func checkLeaseGrant(r *pb.LeaseGrantRequest) error {
	if r.GetTTL() > leaseTTLMax {
		return rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	return nil
}

// checkSize refuses a request that is too large, or that would make a znode with too many levels.
func (k *kvServer) checkSize(r proto.Message, cmd command.Command) (err error) {
	if proposalBytes(r) > k.maxRequestBytes {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	if deep := state.DeepPuts(cmd); len(deep) > 0 {
		k.replica.Read(func(v state.View) { err = refusal(v.CheckLevels(deep)) })
	}
	return err
}

// proposalHeaderBytes is the encoded header that etcd puts before a request in its log: a RequestHeader with an ID of
// ten bytes. etcd's IDs take nine or ten bytes, depending on the member. So this is exact for half of the members, and
// one byte too strict for the others.
const proposalHeaderBytes = 14

// proposalBytes returns the size that etcd compares with its limit. That is the size of the InternalRaftRequest around
// the request (server/etcdserver/v3_server.go, processInternalRaftRequestOnce). The fields of all requests there have
// tags of one byte.
func proposalBytes(r proto.Message) int {
	return proposalHeaderBytes + 1 + protowire.SizeBytes(proto.Size(r))
}

// checkHashedPassword returns the hash of a password that the client has computed itself. Passwords in clear text are
// not checked: etcd takes any.
func checkHashedPassword(text string) (string, error) {
	hash, err := base64.StdEncoding.DecodeString(text)
	if err != nil || !auth.IsHash(hash) {
		return "", status.Error(codes.InvalidArgument, "okapi: hashed_password must be what bcrypt makes of the password, in base64")
	}
	return string(hash), nil
}
