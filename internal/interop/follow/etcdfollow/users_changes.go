package etcdfollow

import (
	"errors"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// rootName is the name of a user and of a role.
const rootName = "root"

// rootError is the refusal for replacesRoot. where says at which side users can be changed now.
func rootError(where string) error {
	return errors.New("the user root has --no-password on one side only, so okapi cannot copy the etcd's users. Make both alike: " +
		"close that side to clients, run etcdctl auth disable, and create root again. Do this " + where)
}

// replacesRoot reports whether userChanges would delete the user root with authentication on, which is refused.
func replacesRoot(here, there *state.Auth) bool {
	old, next := here.User(rootName), there.User(rootName)
	return here.Enabled && there.Enabled && old != nil && next != nil && old.NoPassword != next.NoPassword
}

// userChanges returns the commands that make the users and roles here those of an etcd. Authentication is turned on
// last, when the user root exists.
func userChanges(here, there *state.Auth) (out []command.Command) {
	if here.Enabled && !there.Enabled {
		out = append(out, &command.SetAuth{})
	}
	for i := range there.Roles {
		out = append(out, changesOfRole(here.Role(there.Roles[i].Name), &there.Roles[i])...)
	}
	users, roles := deletedNames(here, there)
	for _, name := range users {
		out = append(out, &command.ChangeUser{Action: command.DeleteUser, Name: name})
	}
	for i := range there.Users {
		out = append(out, changesOfUser(here.User(there.Users[i].Name), &there.Users[i])...)
	}
	for _, name := range roles {
		out = append(out, &command.ChangeRole{Action: command.DeleteRole, Name: name})
	}
	if there.Enabled && !here.Enabled {
		out = append(out, &command.SetAuth{Enabled: true, TokenKey: there.TokenKey})
	}
	return out
}

// deletedNames returns the users and roles here that a copy of an etcd's deletes.
func deletedNames(here, there *state.Auth) (users, roles []string) {
	for i := range here.Users {
		if name := here.Users[i].Name; there.User(name) == nil {
			users = append(users, name)
		}
	}
	// The role root works without being added. Its deletion would take it from its users, or be refused.
	isRootGranted := slices.ContainsFunc(there.Users, func(u state.User) bool { return u.Has(rootName) })
	for i := range here.Roles {
		if name := here.Roles[i].Name; there.Role(name) == nil && (name != rootName || !isRootGranted) {
			roles = append(roles, name)
		}
	}
	return users, roles
}

func changesOfRole(here, there *state.Role) (out []command.Command) {
	if here == nil {
		here = &state.Role{}
		out = append(out, &command.ChangeRole{Action: command.AddRole, Name: there.Name})
	}
	for _, p := range here.Permissions {
		if !slices.ContainsFunc(there.Permissions, func(o state.Permission) bool { return o.Key == p.Key && o.End == p.End }) {
			out = append(out, &command.ChangeRole{Action: command.RevokePermission, Name: there.Name, Key: p.Key, End: p.End})
		}
	}
	for _, p := range there.Permissions {
		if !slices.Contains(here.Permissions, p) {
			out = append(out, &command.ChangeRole{Action: command.GrantPermission, Name: there.Name, Key: p.Key, End: p.End, Use: p.Use})
		}
	}
	return out
}

func changesOfUser(here, there *state.User) (out []command.Command) {
	if here != nil && here.NoPassword != there.NoPassword {
		out, here = append(out, &command.ChangeUser{Action: command.DeleteUser, Name: there.Name}), nil
	}
	switch {
	case here == nil:
		here = &state.User{}
		out = append(out, &command.ChangeUser{Action: command.AddUser, Name: there.Name, PasswordHash: there.PasswordHash, NoPassword: there.NoPassword})
	case here.PasswordHash != there.PasswordHash:
		out = append(out, &command.ChangeUser{Action: command.SetPassword, Name: there.Name, PasswordHash: there.PasswordHash})
	}
	for _, role := range here.Roles {
		if !slices.Contains(there.Roles, role) {
			out = append(out, &command.ChangeUser{Action: command.RevokeRole, Name: there.Name, Role: role})
		}
	}
	for _, role := range there.Roles {
		if !slices.Contains(here.Roles, role) {
			out = append(out, &command.ChangeUser{Action: command.GrantRole, Name: there.Name, Role: role})
		}
	}
	return out
}
