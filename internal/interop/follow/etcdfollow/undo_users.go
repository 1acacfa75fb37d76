package etcdfollow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
)

// After a rollback, the users of the etcd replace those here. That must not give back access that was revoked here.

// revokedListed is how many differences an error lists.
const revokedListed = 10

// checkRevoked returns an error if the etcd has authentication on, and allows what the users here do not.
//
// Two hashes of one password differ. So passwords are compared only while the users of the etcd are unchanged.
func (u *etcdUndo) checkRevoked(ctx context.Context) error {
	revision, enabled, err := u.source.authStatus(ctx)
	if err != nil || !enabled && (revision != usersRevisionUnknown || !u.source.wantsLogins(ctx)) {
		return err
	}
	err = u.f.readUsersSnapshot(ctx, u.source, func(k etcdfile.Keys) error {
		there, err := k.Users()
		if err != nil {
			return err
		}
		u.checkedUsers = usersOf(u.f.o.Member)
		return revokedError(revoked(there, u.checkedUsers, int64(there.Revision) == u.Records.Load().UsersRevision))
	})
	if err != nil {
		return err
	}
	return u.awaitSilence(ctx) // A client may have come during the snapshot.
}

// checkRevokedSince returns an error if access was revoked here after checkRevoked.
func (u *etcdUndo) checkRevokedSince() error {
	if u.checkedUsers == nil {
		return nil
	}
	return revokedError(revoked(u.checkedUsers, usersOf(u.f.o.Member), true))
}

func revokedError(list []string) error {
	if len(list) == 0 {
		return nil
	}
	if more := len(list) - revokedListed; more > 0 {
		list = append(list[:revokedListed], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("the rollback would restore revoked access, because the etcd's users replace okapi's. "+
		"Only the etcd has %s. Repeat your changes there with etcdctl", strings.Join(list, ", "))
}

// revoked lists the access that old gives, and now does not.
func revoked(old, now *state.Auth, comparesPasswords bool) (list []string) {
	var roles []string // that a user has on both sides
	for i := range old.Users {
		was, is := &old.Users[i], now.User(old.Users[i].Name)
		if is == nil {
			list = append(list, fmt.Sprintf("the user %q", was.Name))
			continue
		}
		if !was.NoPassword && (is.NoPassword || comparesPasswords && was.PasswordHash != is.PasswordHash) {
			list = append(list, fmt.Sprintf("the old password of %q", was.Name))
		}
		for _, role := range was.Roles {
			if !is.Has(role) {
				list = append(list, fmt.Sprintf("the role %q of %q", role, was.Name))
			} else if role != rootName { // It allows everything.
				roles = append(roles, role)
			}
		}
	}
	for _, role := range slices.Compact(slices.Sorted(slices.Values(roles))) {
		if !hasPermissionsOf(cmp.Or(now.Role(role), &state.Role{}), cmp.Or(old.Role(role), &state.Role{})) {
			list = append(list, fmt.Sprintf("permissions of the role %q", role))
		}
	}
	return list
}

// hasPermissionsOf reports whether a role has each range of another one, with the same or more rights.
func hasPermissionsOf(role, other *state.Role) bool {
	return !slices.ContainsFunc(other.Permissions, func(wanted state.Permission) bool {
		return !slices.ContainsFunc(role.Permissions, func(p state.Permission) bool {
			return p.Key == wanted.Key && p.End == wanted.End && (p.Use == wanted.Use || p.Use == command.UseReadWrite)
		})
	})
}
