package etcdfollow

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// The etcd has a revision for its users and roles. It moves with each change but auth enable.
const (
	// usersRevisionUnknown stands for the revision of an etcd 3.4, which does not tell it.
	usersRevisionUnknown = 0
)

// checkUsers copies the users and roles of the etcd if they have changed. Nothing is forwarded until they are here.
func (f *Follower) checkUsers(ctx context.Context, source *etcdSource) error {
	revision, enabled, err := source.authStatus(ctx)
	if err != nil {
		f.distrustUsers(ctx)
		return err
	}
	differ := !f.hasUsers(revision, enabled)
	if revision == usersRevisionUnknown { // finish copies the other changes of an etcd 3.4.
		differ = f.o.Records.Load().UsersRevision == 0 || !usersOf(f.o.Member).Enabled && source.wantsLogins(ctx)
	}
	if err := f.o.Records.Set(ctx, func(r *follow.Record) { r.UsersDiffer = differ }); err != nil || !differ || f.usersSnapshots.Left() > 0 {
		return err
	}
	if f.mayBeRestored(revision, enabled) && usersOf(f.o.Member).Enabled {
		return nil // Older users could open the only copy of later keys. If the keys prove equal, their copy brings them.
	}
	if err = f.updateUsers(ctx, source); err == nil {
		f.usersSnapshots = follow.SnapshotPause{}
		return nil
	}
	f.usersSnapshots.Extend(follow.HopelessInterval) // Clients wait meanwhile.
	return err
}

// mayBeRestored reports whether there is a sign of a restore, and the keys have yet to be compared. revision and
// enabled are those of the etcd's users.
func (f *Follower) mayBeRestored(revision int64, enabled bool) bool {
	r := f.o.Records.Load()
	areOlder := revision != usersRevisionUnknown && (revision < r.UsersRevision || revision == r.UsersRevision && !enabled)
	return r.Restored || areOlder && f.copyAgain.Load()
}

// distrustUsers records that the leader cannot compare the users. Other members may still reach the etcd, and would
// forward the writes of a deleted user as root.
func (f *Follower) distrustUsers(ctx context.Context) {
	if f.o.Member.Leads() && f.o.followed().IsCopy() && usersOf(f.o.Member).Enabled {
		_ = f.o.Records.Set(ctx, func(r *follow.Record) { r.UsersDiffer = true }) // The next failure tries again.
	}
}

// wantsLogins reports whether an etcd has authentication on. A client certificate counts as a login for a read.
// Then it tries to log in without a name, which the etcd logs.
func (s *etcdSource) wantsLogins(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, checksInterval)
	defer cancel()
	if c := s.servers.TLS; c != nil && (len(c.Certificates) > 0 || c.GetClientCertificate != nil) {
		_, err := pb.NewAuthClient(s).Authenticate(ctx, &pb.AuthenticateRequest{})
		return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthFailed)
	}
	_, err := pb.NewKVClient(s).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true, Serializable: true})
	return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCUserEmpty)
}

// hasUsers reports whether the users and roles here are those of an etcd with this status.
func (f *Follower) hasUsers(revision int64, enabled bool) bool {
	copied := max(f.o.Records.Load().UsersRevision, follow.UsersRevisionFirst)
	return f.hasOwnLogins() && !enabled && revision != usersRevisionUnknown ||
		revision == copied && (copied == follow.UsersRevisionFirst || enabled == usersOf(f.o.Member).Enabled)
}

// hasOwnLogins reports whether an operator has enabled authentication at okapi. An etcd without it must not end that.
func (f *Follower) hasOwnLogins() bool {
	return f.o.Records.Load().UsersRevision <= follow.UsersRevisionFirst && usersOf(f.o.Member).Enabled
}

func usersOf(m follow.Member) (here *state.Auth) {
	m.Read(func(v state.View) { here = v.Auth() })
	return here
}

// updateUsers copies the users and roles of the etcd, unless they are here. Only a snapshot has their passwords.
func (f *Follower) updateUsers(ctx context.Context, source *etcdSource) error {
	f.updatingUsers <- struct{}{}
	defer func() { <-f.updatingUsers }()
	if f.o.followed().Phase != command.Following {
		return nil // The copy of the keys begins with the users.
	}
	revision, enabled, err := source.authStatus(ctx)
	if err != nil || f.hasUsers(revision, enabled) {
		return err
	}
	if copied, here := f.o.Records.Load().UsersRevision, usersOf(f.o.Member); (copied > follow.UsersRevisionFirst || len(here.Users)+len(here.Roles) == 0) &&
		revision != usersRevisionUnknown {
		if there, err := source.listUsers(ctx, here); err == nil && keepsPasswords(userChanges(here, there), int64(there.Revision)-copied) {
			return f.setUsers(ctx, there)
		}
	}
	return f.readUsersSnapshot(ctx, source, func(k etcdfile.Keys) error { return f.copyUsers(ctx, k) })
}

func (f *Follower) readUsersSnapshot(ctx context.Context, source *etcdSource, read func(etcdfile.Keys) error) error {
	name := filepath.Join(f.o.Folder, "followed-etcd-users.db")
	if err := f.requireSpace(ctx, source, name); err != nil {
		return err
	}
	defer func() { _ = os.Remove(name) }() // The next snapshot would replace it.
	if err := source.saveSnapshot(ctx, name); err != nil {
		return shorten(err)
	}
	return etcdfile.ReadKeys(name, read)
}

// copyUsers makes the users and roles here those in a snapshot, with their passwords. If the etcd never had any, those
// here stay.
func (f *Follower) copyUsers(ctx context.Context, keys etcdfile.Keys) error {
	there, err := keys.Users()
	if err != nil {
		return err
	}
	return f.setUsers(ctx, there)
}

func (f *Follower) setUsers(ctx context.Context, there *state.Auth) error {
	if f.hasOwnLogins() && !there.Enabled {
		there.Revision = follow.UsersRevisionFirst
	}
	if there.Revision > follow.UsersRevisionFirst {
		_, _ = rand.Read(there.TokenKey[:]) // never fails
		p := follow.NewProposer(f.o.Member)
		for _, c := range userChanges(usersOf(f.o.Member), there) {
			if err := p.Submit(ctx, c, follow.ExpectOK); err != nil {
				return err
			}
		}
		if err := p.Settle(ctx); err != nil {
			return err
		}
	}
	return f.o.Records.Set(ctx, func(r *follow.Record) {
		r.UsersRevision, r.UsersDiffer = max(int64(there.Revision), follow.UsersRevisionFirst), false
		r.ReplacedUsersRevision = 0
	})
}

var errUsersDiffer = errors.New("the users or roles of the etcd have just changed: try again")

// userChanges returns the commands that make the users and roles here those of an etcd. Authentication is turned on
// last, when the user root exists.
func userChanges(here, there *state.Auth) (out []command.Command) {
	if here.Enabled && !there.Enabled {
		out = append(out, &command.SetAuth{})
	}
	for i := range there.Roles {
		out = append(out, changesOfRole(here.Role(there.Roles[i].Name), &there.Roles[i])...)
	}
	for i := range here.Users {
		if name := here.Users[i].Name; there.User(name) == nil {
			out = append(out, &command.ChangeUser{Action: command.DeleteUser, Name: name})
		}
	}
	for i := range there.Users {
		out = append(out, changesOfUser(here.User(there.Users[i].Name), &there.Users[i])...)
	}
	for i := range here.Roles {
		if name := here.Roles[i].Name; there.Role(name) == nil {
			out = append(out, &command.ChangeRole{Action: command.DeleteRole, Name: name})
		}
	}
	if there.Enabled && !here.Enabled {
		out = append(out, &command.SetAuth{Enabled: true, TokenKey: there.TokenKey})
	}
	return out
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
