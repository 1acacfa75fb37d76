package foreign

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// permitted returns the ranges of keys that the user may read, or those that it may write, in their order. Each user
// may ask for its own roles.
func (e *etcd) permitted(ctx context.Context, access authpb.Permission_Type) (all []keyRange, err error) {
	err = e.read(ctx, func(ctx context.Context, conn *etcdclient.Conn) error {
		all = nil
		user, err := pb.NewAuthClient(conn).UserGet(ctx, &pb.AuthUserGetRequest{Name: e.user})
		for i := 0; i < len(user.GetRoles()) && err == nil; i++ {
			var role *pb.AuthRoleGetResponse
			role, err = pb.NewAuthClient(conn).RoleGet(ctx, &pb.AuthRoleGetRequest{Role: user.Roles[i]})
			for _, p := range role.GetPerm() {
				if p.PermType != access && p.PermType != authpb.READWRITE {
					continue
				}
				one := keyRange{string(p.Key), string(p.RangeEnd)}
				if one.end == "" {
					one.end = one.from + "\x00"
				}
				all = append(all, one)
			}
		}
		return err
	})
	slices.SortFunc(all, func(a, b keyRange) int { return strings.Compare(a.from, b.from) })
	return all, err
}

// intersect returns the keys that are in both ranges. It returns false if there are none.
func (r keyRange) intersect(other keyRange) (both keyRange, ok bool) {
	both = keyRange{max(r.from, other.from), r.end}
	if r.end == etcdclient.ToLast || other.end != etcdclient.ToLast && other.end < r.end {
		both.end = other.end
	}
	return both, both.end == etcdclient.ToLast || both.from < both.end
}

// walkPermitted calls fn for the items of a scope that the user may read, after the whole range was refused. Then it
// returns an error, because there may be others.
func (p *pager) walkPermitted(ctx context.Context, scope state.Scope, keys keyRange, fn func(*state.Item) bool) error {
	name := api.Name{Key: scope.Below}
	all, err := p.permitted(ctx, authpb.READ)
	if err != nil {
		return apiError(err, name)
	}
	var parts []string
	for _, one := range all {
		part, ok := one.intersect(keys)
		if !ok {
			continue
		}
		parts = append(parts, fmt.Sprintf("%v", api.Name{Key: part.from}))
		more := false
		if keys.from, more, err = p.walk(ctx, scope, part, fn); err != nil || !more {
			return apiError(err, name)
		}
	}
	if len(parts) == 0 {
		return admin.Unreadable(state.PermissionDenied, name)
	}
	return admin.Refuse(http.StatusForbidden, api.CodePermissionDenied, fmt.Sprintf("below %v, you may read only %s", name, strings.Join(parts, ", ")))
}
