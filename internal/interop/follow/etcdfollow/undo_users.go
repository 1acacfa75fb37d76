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

// listedMax is how many differences a message lists.
const listedMax = 10

var errAuthOff = errors.New("authentication was enabled at okapi after the cutover, and is off at the etcd, where anybody could read and write the keys: " +
	"add the users there, run etcdctl auth enable, and set --follow-etcd-user. To accept an open etcd, run etcdctl auth disable at okapi")

// noteAccess records the passwords of a cutover, and whether clients need them. Two hashes of one password differ, so
// only this tells on which side a password has changed.
func (f *Follower) noteAccess(ctx context.Context) error {
	return f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		r.Passwords, r.PasswordsRevision, r.WasOpen = nil, usersRevision(r, v.Auth()), !v.Auth().Enabled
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

// hasNewPassword reports whether a user here is known to have a password from after the cutover.
func hasNewPassword(u *state.User, passwords []uint32) bool {
	return len(passwords) > 0 && !isFromCutover(u, passwords)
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
		err = u.readEnabledUsers(ctx)
	}
	if err != nil || len(u.etcdUsers) == 0 {
		return err
	}
	return u.awaitSilence(ctx) // A client may have come during the snapshots.
}

// readEnabledUsers reads the users of an etcd 3.6 or later, unless authentication is off. Only a snapshot has passwords
// and --no-password. But a full disk can be the reason for a rollback, so the list is enough unless a password is known
// to have changed here.
func (u *etcdUndo) readEnabledUsers(ctx context.Context) error {
	_, isEnabled, err := u.source.authStatus(ctx)
	if err != nil || !isEnabled {
		return err
	}
	r := u.Records.Load()
	users, err := u.source.listUsers(ctx, usersOf(u.f.o.Member))
	isEnough := err == nil && !slices.ContainsFunc(users.Users, func(one state.User) bool { return hasNewPassword(&one, r.Passwords) })
	if !isEnough || int64(users.Revision) != r.PasswordsRevision { // Otherwise a snapshot would tell nothing new.
		switch whole, err := u.f.snapshotUsers(ctx, u.source); {
		case err == nil:
			users = whole
		case isEnough && ctx.Err() == nil:
			u.snapshotFailure = err
		default:
			return fmt.Errorf("read the etcd's users from a snapshot, because they may differ from okapi's: %w", err)
		}
	}
	if u.etcdUsers = []*state.Auth{users}; users.Enabled && u.snapshotFailure == nil {
		u.usersToCopy = users // Its revision will show a later change. That of etcd 3.4 would not.
	}
	return nil
}

// etcdHasLogins reports whether checkUsers has found authentication on.
func (u *etcdUndo) etcdHasLogins() bool { return len(u.etcdUsers) > 0 && u.etcdUsers[0].Enabled }

// noteWarnings stores warningsAboutUsers for the result of the rollback.
func (u *etcdUndo) noteWarnings(ctx context.Context) error {
	warnings := u.warningsAboutUsers()
	return u.Records.Set(ctx, func(r *follow.Record) { r.Cutover.Warnings = warnings })
}

// warningsAboutUsers says who gains or loses access by a rollback that checkRevoked allows.
func (u *etcdUndo) warningsAboutUsers() (warnings []string) {
	here := usersOf(u.f.o.Member)
	if !u.etcdHasLogins() {
		if here.Enabled {
			return []string{"Authentication is on at okapi, and off at the etcd. Anybody who reaches the etcd can read and write all keys."}
		}
		if len(here.Users)+len(here.Roles) > 0 {
			return []string{"If the etcd has users or roles, they replace okapi's. Add those that you need at the etcd."}
		}
		return nil
	}
	if lost := lostUsers(here, u.etcdUsers[0]); len(lost) > 0 {
		warnings = append(warnings, "The rollback removes the users and roles that only okapi has. Add them at the etcd if you need them: "+joinSome(lost)+".")
	}
	if u.snapshotFailure != nil {
		warnings = append(warnings, fmt.Sprintf(
			"A snapshot of the etcd has failed, so clients of okapi wait for its passwords. Move them to the etcd. The reason: %v.", u.snapshotFailure))
	}
	return warnings
}

// checkRevoked returns an error if the etcd allows what the users here do not. An open etcd passes if okapi required
// logins already while it followed.
func (u *etcdUndo) checkRevoked() error {
	here, r := usersOf(u.f.o.Member), u.Records.Load()
	if here.Enabled && r.WasOpen && !u.etcdHasLogins() {
		return errAuthOff
	}
	var list []string
	for _, there := range u.etcdUsers {
		if replacesRoot(here, there) {
			return rootError("on either side")
		}
		if there.Enabled {
			list = append(list, revoked(there, here, &r)...)
		}
	}
	if len(list) > 0 {
		return revokedError(slices.Compact(slices.Sorted(slices.Values(list))))
	}
	return nil
}

// followWithUsers makes the cluster follow the etcd, and copies the users that were checked. Otherwise clients would
// wait for another snapshot.
func (u *etcdUndo) followWithUsers(ctx context.Context) error {
	u.f.updatingUsers <- struct{}{}
	defer func() { <-u.f.updatingUsers }()
	if err := u.f.setPhase(ctx, u.ActiveAttempt, command.Following); err != nil {
		return err
	}
	if u.usersToCopy != nil {
		_ = u.f.setUsers(ctx, u.usersToCopy) // The follower tries again, and reports a failure.
	}
	return nil
}

// joinSome joins the first listedMax items, and counts the others.
func joinSome(list []string) string {
	if more := len(list) - listedMax; more > 0 {
		list = append(list[:listedMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(list, ", ")
}

func revokedError(list []string) error {
	return fmt.Errorf("the rollback would restore revoked access, because the etcd's users replace okapi's. Only the etcd has %s. "+
		"Revoke or change that there with etcdctl. If that affects --follow-etcd-user, first restart okapi with another user",
		joinSome(list))
}

// revoked lists the access that old gives, and now does not.
func revoked(old, now *state.Auth, r *follow.Record) (list []string) {
	// Each server of etcd 3.4 has its own hashes, and the one that was copied may be gone.
	isUnchanged := int64(old.Revision) == r.PasswordsRevision
	var roles []string // that a user has on both sides
	for i := range old.Users {
		was, is := &old.Users[i], now.User(old.Users[i].Name)
		if is == nil {
			list = append(list, fmt.Sprintf("the user %q", was.Name))
			continue
		}
		if !was.NoPassword && (is.NoPassword || hasNewPassword(is, r.Passwords) && (isUnchanged || isFromCutover(was, r.Passwords))) {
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
