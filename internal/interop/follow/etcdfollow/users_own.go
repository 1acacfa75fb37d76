package etcdfollow

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// Users and roles that were created at okapi prevent a first copy, which would delete them. Later the etcd's replace
// them with a warning: a refusal would leave the copy open to clients that the etcd rejects.

// replacesUsers reports whether the users of an etcd replace those here. They do not if it never had any, or if that
// would end the authentication that an operator has enabled at okapi.
func (f *Follower) replacesUsers(there *state.Auth) bool {
	keepsLogins := f.hasOwnLogins() || f.o.Records.Flags().KeepsLogins && usersOf(f.o.Member).Enabled
	return there.Revision > follow.UsersRevisionFirst && (there.Enabled || !keepsLogins)
}

// adviceStopFollowing lets a cluster that waits for its first copy take changes of users.
const adviceStopFollowing = "restart okapi without the --follow-etcd flags, or with okapi serve instead of okapi follow etcd"

// checkFirstUsers returns an error if a first copy of these users would fail, or delete okapi's own.
func (f *Follower) checkFirstUsers(there *state.Auth) error {
	here := usersOf(f.o.Member)
	switch lost := lostUsers(here, there); {
	case !f.replacesUsers(there):
	case len(lost) > 0: // first, because the advice about root would let the copy begin
		return fmt.Errorf("okapi would lose users or roles that the etcd lacks: %s. Create them at the etcd, with their passwords and permissions. "+
			"To see or change them here, %s", joinSome(lost), adviceStopFollowing)
	case replacesRoot(here, there):
		return rootError("at the etcd. To do it here, first " + adviceStopFollowing)
	}
	return nil
}

// warnOwnUsers logs the users and roles that a copy deletes, unless they were copied from the etcd.
func (f *Follower) warnOwnUsers(there *state.Auth) {
	copied, here := f.copiedUsers()
	if users, roles := deletedNames(here, there); copied <= follow.UsersRevisionFirst && len(users)+len(roles) > 0 {
		f.o.Log.Warn("okapi deletes its users and roles that the followed etcd lacks: if you need them, create them at the etcd", "users", users, "roles", roles)
	}
}

// lostUsers lists deletedNames for a message. It leaves out the role root, which works without being added.
func lostUsers(here, there *state.Auth) (lost []string) {
	users, roles := deletedNames(here, there)
	for _, name := range users {
		lost = append(lost, fmt.Sprintf("user %q", name))
	}
	for _, name := range roles {
		if name != rootName {
			lost = append(lost, fmt.Sprintf("role %q", name))
		}
	}
	return lost
}
