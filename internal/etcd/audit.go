package etcd

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd/v2"
)

// auditor is Options.Audit.
type auditor func(who command.Caller, err error, fields ...string)

// note logs how a request ended. It does nothing for a request that only reads.
func (a auditor) note(who command.Caller, request any, err error) {
	if a == nil {
		return
	}
	fields := changeOf(request)
	if fields == nil {
		return
	}
	if err != nil {
		// without the prefix, like other lines
		err = errors.New(strings.TrimPrefix(status.Convert(err).Message(), "etcdserver: "))
	}
	a(who, err, fields...)
}

// changeOf returns the names and values, in turn, that describe a request in the audit log; nil if it changes nothing.
// Requests that become commands are logged anyway, so the fields are those that internal/server/audit has for the
// command.
func changeOf(request any) []string {
	switch r := request.(type) {
	case *pb.PutRequest:
		return operation("put", "key", string(r.GetKey()))
	case *pb.DeleteRangeRequest:
		return operation("delete", "key", string(r.GetKey()), "range_end", string(r.GetRangeEnd()))
	case *pb.TxnRequest:
		if !readOnly(r) {
			return operation("txn")
		}
	case *pb.CompactionRequest:
		return operation("compact", "revision", strconv.FormatInt(r.GetRevision(), 10))
	case *pb.LeaseGrantRequest:
		if r.GetID() == 0 { // It would have got its id when it was accepted.
			return operation("grantLease")
		}
		return operation("grantLease", "lease", hex(uint64(r.GetID())))
	case *pb.LeaseRevokeRequest:
		return operation("revokeLease", "lease", hex(uint64(r.GetID())))
	case *pb.AlarmRequest:
		if r.GetAction() != pb.AlarmRequest_GET {
			return operation("alarm", "member", hex(r.GetMemberID()))
		}
	case *pb.MemberAddRequest:
		return operation("addMember", "peer_urls", strings.Join(r.GetPeerURLs(), ","))
	case *pb.MemberRemoveRequest:
		return operation("removeMember", "member", hex(r.GetID()))
	case *pb.MemberUpdateRequest:
		return operation("setPeerURLs", "member", hex(r.GetID()), "peer_urls", strings.Join(r.GetPeerURLs(), ","))
	case *pb.MemberPromoteRequest:
		return operation("setRole", "member", hex(r.GetID()))
	case *pb.MoveLeaderRequest:
		return operation("moveLeader", "member", hex(r.GetTargetID()))
	}
	return authChangeOf(request)
}

// authChangeOf is changeOf for users and roles.
func authChangeOf(request any) []string {
	switch r := request.(type) {
	case *pb.AuthEnableRequest:
		return operation("enableAuth")
	case *pb.AuthDisableRequest:
		return operation("disableAuth")
	case *pb.AuthUserAddRequest:
		return operation("addUser", "name", r.GetName())
	case *pb.AuthUserDeleteRequest:
		return operation("deleteUser", "name", r.GetName())
	case *pb.AuthUserChangePasswordRequest:
		return operation("changePassword", "name", r.GetName())
	case *pb.AuthUserGrantRoleRequest:
		return operation("grantRole", "name", r.GetUser(), "role", r.GetRole())
	case *pb.AuthUserRevokeRoleRequest:
		return operation("revokeRole", "name", r.GetName(), "role", r.GetRole())
	case *pb.AuthRoleAddRequest:
		return operation("addRole", "name", r.GetName())
	case *pb.AuthRoleDeleteRequest:
		return operation("deleteRole", "name", r.GetRole())
	case *pb.AuthRoleGrantPermissionRequest:
		return operation("grantPermission", "name", r.GetName(), "key", string(r.GetPerm().GetKey()), "range_end", string(r.GetPerm().GetRangeEnd()))
	case *pb.AuthRoleRevokePermissionRequest:
		return operation("revokePermission", "name", r.GetRole(), "key", string(r.GetKey()), "range_end", string(r.GetRangeEnd()))
	}
	return nil
}

// operation returns the fields of an operation, without those that have no value.
func operation(name string, fields ...string) []string {
	out := []string{"operation", name}
	for i := 0; i < len(fields); i += 2 {
		if fields[i+1] != "" {
			out = append(out, fields[i], fields[i+1])
		}
	}
	return out
}

// hex returns an id as etcd's tools print it.
func hex(id uint64) string { return strconv.FormatUint(id, 16) }

// noteRefusal is note for a call that was refused before its handler.
func (a auditor) noteRefusal(ctx context.Context, authn *auth.Authenticator, request any, err error) {
	if a == nil {
		return
	}
	who := authn.WithOrigin(originOf(ctx), command.Caller{Protocol: command.Etcd})
	// Otherwise the token is not valid, and checking it again may take long.
	if status.Code(err) == codes.PermissionDenied {
		who, _ = identify(ctx, authn)
	}
	a.note(who, request, err)
}

// noteRefusal logs a change of a node that the version 2 API refuses before it becomes a command. The line is that of a
// put or a deletion.
func (s *v2Server) noteRefusal(ctx context.Context, r *v2.Request, err error) {
	var prefix string
	s.kv.replica.Read(func(v state.View) {
		settings, _ := v.Settings()
		prefix = settings.TreePrefix
	})
	var change any
	switch key := []byte(prefix + r.Path); r.Action {
	case v2.Get:
	case v2.Delete, v2.CompareAndDelete:
		change = &pb.DeleteRangeRequest{Key: key}
	default:
		change = &pb.PutRequest{Key: key}
	}
	s.kv.audit.noteRefusal(ctx, s.kv.authn, change, err)
}

// memberChangeOf returns the request for the same change of members as one of the version 2 API; nil for a read.
func memberChangeOf(method, name string) any {
	id, _ := strconv.ParseUint(name, 16, 64)
	switch method {
	case http.MethodPost:
		return &pb.MemberAddRequest{}
	case http.MethodDelete:
		return &pb.MemberRemoveRequest{ID: id}
	case http.MethodPut:
		return &pb.MemberUpdateRequest{ID: id}
	}
	return nil
}
