package etcdfollow

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// The users and roles here are okapi's own as long as clients can change them. The etcd has no copy of those, so only
// a rollback deletes them.

// ownUsersError lists the users and roles of okapi that a copy of the etcd's would delete.
type ownUsersError []string

// Error implements error.
func (e ownUsersError) Error() string {
	return "okapi would lose users or roles that the etcd lacks: " + joinSome(e) + ". Create them at the etcd, with the passwords and permissions that you need"
}

// replacesUsers reports whether the users of an etcd replace those here. They do not if it never had any, or if that
// would end the authentication that an operator has enabled at okapi.
func (f *Follower) replacesUsers(there *state.Auth) bool {
	keepsLogins := f.hasOwnLogins() || f.o.Records.Flags().KeepsLogins && usersOf(f.o.Member).Enabled
	return there.Revision > follow.UsersRevisionFirst && (there.Enabled || !keepsLogins)
}

// checkOwnUsers returns an ownUsersError if setUsers would delete users or roles of okapi's own.
func (f *Follower) checkOwnUsers(there *state.Auth) error {
	copied, here := f.copiedUsers()
	if copied > follow.UsersRevisionFirst || f.o.Records.Load().AwaitsUsers || !f.replacesUsers(there) {
		return nil
	}
	if lost := lostUsers(here, there); len(lost) > 0 {
		return ownUsersError(lost)
	}
	return nil
}

// lostUsers lists the users and roles here that an etcd lacks. The role root works without being added.
func lostUsers(here, there *state.Auth) (lost []string) {
	for i := range here.Users {
		if name := here.Users[i].Name; there.User(name) == nil {
			lost = append(lost, fmt.Sprintf("user %q", name))
		}
	}
	for i := range here.Roles {
		if name := here.Roles[i].Name; there.Role(name) == nil && name != rootName {
			lost = append(lost, fmt.Sprintf("role %q", name))
		}
	}
	return lost
}
