package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// After a rollback, the users of the etcd replace those here. That must not give back access that was revoked here.

// revokedListed is how many differences an error lists.
const revokedListed = 10

var errRootDiffers = errors.New("the user root has --no-password on one side only, so okapi could not copy the etcd's users: " +
	"create it alike on both sides, which needs etcdctl auth disable, so close that side to clients first")

// notePasswords records the passwords of a cutover. Two hashes of one password differ, so only this tells on which side
// a password has changed.
func (f *Follower) notePasswords(ctx context.Context) error {
	return f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		r.Passwords = nil
		for _, user := range v.Auth().Users {
			r.Passwords = append(r.Passwords, checksumOfPassword(&user))
		}
		slices.Sort(r.Passwords)
		return nil
	})
}

// checksumOfPassword does not help to guess a password, because it hides the salt.
func checksumOfPassword(u *state.User) uint32 {
	return crc32.ChecksumIEEE([]byte(u.Name + u.PasswordHash))
}

func isFromCutover(u *state.User, passwords []uint32) bool {
	_, found := slices.BinarySearch(passwords, checksumOfPassword(u))
	return found
}

// snapshotUsers returns the users of one server, with their passwords.
func (f *Follower) snapshotUsers(ctx context.Context, source *etcdSource) (users *state.Auth, err error) {
	err = f.readUsersSnapshot(ctx, source, func(k etcdfile.Keys) (err error) {
		users, err = k.Users()
		return err
	})
	return users, err
}

// checkUsers reads and checks the users of an etcd with authentication.
func (u *etcdUndo) checkUsers(ctx context.Context, version string) (err error) {
	if isBefore36(version) { // Anybody can change them there.
		u.etcdUsers, err = u.f.checkReplacedUsers(ctx, u.source)
	} else {
		u.etcdUsers, err = u.f.readEnabledUsers(ctx, u.source)
	}
	if err != nil || len(u.etcdUsers) == 0 {
		return err
	}
	return u.awaitSilence(ctx) // A client may have come during the snapshots.
}

// readEnabledUsers returns the users of an etcd 3.6 or later, or nothing if authentication is off. Only a snapshot has
// passwords and --no-password. But a full disk can be the reason for a rollback, so the list is enough unless a
// password is known to have changed here.
func (f *Follower) readEnabledUsers(ctx context.Context, source *etcdSource) ([]*state.Auth, error) {
	revision, isEnabled, err := source.authStatus(ctx)
	if err != nil || !isEnabled {
		return nil, err
	}
	r := f.o.Records.Load()
	hasChanged := func(u state.User) bool { return len(r.Passwords) > 0 && !isFromCutover(&u, r.Passwords) }
	listed, err := source.listUsers(ctx, usersOf(f.o.Member))
	isEnough := err == nil && !slices.ContainsFunc(listed.Users, hasChanged)
	if isEnough && len(r.Passwords) > 0 && revision == r.UsersRevision { // A snapshot would tell nothing new.
		return []*state.Auth{listed}, nil
	}
	switch users, err := f.snapshotUsers(ctx, source); {
	case err == nil:
		return []*state.Auth{users}, nil
	case isEnough:
		return []*state.Auth{listed}, ctx.Err()
	default:
		return nil, fmt.Errorf("read the etcd's users from a snapshot, because they may differ from okapi's: %w", err)
	}
}

// checkRevoked returns an error if the etcd has authentication on, and allows what the users here do not.
func (u *etcdUndo) checkRevoked() error {
	here, passwords := usersOf(u.f.o.Member), u.Records.Load().Passwords
	for _, there := range u.etcdUsers {
		if replacesRoot(here, there) {
			return errRootDiffers
		}
		if list := revoked(there, here, passwords); there.Enabled && len(list) > 0 {
			return revokedError(list)
		}
	}
	return nil
}

func revokedError(list []string) error {
	if more := len(list) - revokedListed; more > 0 {
		list = append(list[:revokedListed], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("the rollback would restore revoked access, because the etcd's users replace okapi's. Only the etcd has %s. "+
		"Revoke that there with etcdctl, or add it at okapi. If that affects --follow-etcd-user, first restart okapi with another user",
		strings.Join(list, ", "))
}

// revoked lists the access that old gives, and now does not. passwords is Record.Passwords.
func revoked(old, now *state.Auth, passwords []uint32) (list []string) {
	var roles []string // that a user has on both sides
	for i := range old.Users {
		was, is := &old.Users[i], now.User(old.Users[i].Name)
		if is == nil {
			list = append(list, fmt.Sprintf("the user %q", was.Name))
			continue
		}
		if !was.NoPassword && (is.NoPassword || was.PasswordHash != is.PasswordHash && isFromCutover(was, passwords)) {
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
