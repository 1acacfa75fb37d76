package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// listUsers reads the users and roles of the etcd without a snapshot. Its API has no passwords, so users get those in
// here.
func (s *etcdSource) listUsers(ctx context.Context, here *state.Auth) (*state.Auth, error) {
	before, _, err := s.authStatus(ctx)
	if err != nil {
		return nil, err
	}
	there, client := &state.Auth{Revision: uint64(before)}, pb.NewAuthClient(s)
	err = s.Request(ctx, func(ctx context.Context) error {
		return errors.Join(readRoles(ctx, client, here, there), readUsers(ctx, client, here, there))
	})
	after, enabled, statusErr := s.authStatus(ctx)
	if there.Enabled = enabled; after != before {
		return nil, errUsersDiffer
	}
	return state.ValidAuth(*there), errors.Join(err, statusErr)
}

func readRoles(ctx context.Context, client pb.AuthClient, here, into *state.Auth) error {
	list, err := client.RoleList(ctx, &pb.AuthRoleListRequest{})
	for _, name := range slices.Sorted(slices.Values(list.GetRoles())) {
		r, err := client.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return err
		}
		role := state.Role{Name: name}
		for _, p := range r.Perm {
			role.Permissions = append(role.Permissions, state.Permission{Key: string(p.Key), End: string(p.RangeEnd), Use: command.KeyUse(p.PermType)})
		}
		if name == rootName { // The etcd does not show what it stores for this role.
			role.Permissions = slices.Clone(cmp.Or(here.Role(name), &state.Role{}).Permissions)
		}
		into.Roles = append(into.Roles, role)
	}
	return err
}

func readUsers(ctx context.Context, client pb.AuthClient, here, into *state.Auth) error {
	list, err := client.UserList(ctx, &pb.AuthUserListRequest{})
	for _, name := range slices.Sorted(slices.Values(list.GetUsers())) {
		r, err := client.UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
		known := here.User(name)
		if err != nil || known == nil {
			return cmp.Or(err, errUsersDiffer)
		}
		into.Users = append(into.Users, state.User{Name: name, Roles: r.Roles, PasswordHash: known.PasswordHash, NoPassword: known.NoPassword})
	}
	return err
}

// keepsPasswords reports whether visible changes explain all revisions that have passed, so that none has changed a
// password. Each addition takes one revision. All removals together may have taken only one.
func keepsPasswords(changes []command.Command, revisions int64) bool {
	var additions, removals int64
	for _, c := range changes {
		role, _ := c.(*command.ChangeRole)
		user, _ := c.(*command.ChangeUser)
		auth, _ := c.(*command.SetAuth)
		switch {
		case auth != nil && auth.Enabled:
		case role != nil && (role.Action == command.AddRole || role.Action == command.GrantPermission), user != nil && user.Action == command.GrantRole:
			additions++
		default:
			removals = 1
		}
	}
	return additions+removals == revisions
}
