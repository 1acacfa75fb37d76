package etcdfollow

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The etcd has a revision for its users and roles. It moves with each change but auth enable.
const (
	// usersRevisionUnknown stands for the revision of an etcd 3.4, which does not tell it.
	usersRevisionUnknown = 0
)

// Users and keys come by different requests. Two rules keep a key from reaching a client that the etcd would refuse:
//
//   - Changes of keys arrive only while the last check has found the users equal. Each watch begins with a check.
//   - While authentication is on here, users come only from an etcd whose keys were compared. Those of a restored one
//     could open the only copy of later keys.

// checkUsers copies the users and roles of the etcd if they have changed. Nothing is forwarded until they are here.
// Without an error they are here, or the next copy of the keys brings them.
func (f *Follower) checkUsers(ctx context.Context, source *etcdSource) error {
	f.updatingUsers <- struct{}{}
	defer func() { <-f.updatingUsers }()
	differ, err := f.compareUsers(ctx, source)
	switch {
	case err != nil:
	case !differ, f.copyAgain.Load() && usersOf(f.o.Member).Enabled:
	case f.usersSnapshots.Left() > 0:
		return f.usersError()
	default:
		if err = f.updateUsersLocked(ctx, source); err != nil {
			f.usersSnapshots.Extend(follow.HopelessInterval) // Clients wait meanwhile.
		}
	}
	if f.usersChecked.Store(&err); err == nil {
		f.usersSnapshots = follow.SnapshotPause{}
	}
	return f.usersError()
}

// compareUsers sets Record.UsersDiffer.
func (f *Follower) compareUsers(ctx context.Context, source *etcdSource) (differ bool, _ error) {
	revision, enabled, err := source.authStatus(ctx)
	if err != nil {
		f.distrustUsers(ctx, err)
		return false, err
	}
	differ = !f.hasUsers(revision, enabled)
	if revision == usersRevisionUnknown { // finish copies the other changes of an etcd 3.4.
		differ = f.o.Records.Load().UsersRevision == 0 || (!usersOf(f.o.Member).Enabled || f.hasOwnLogins()) && source.wantsLogins(ctx)
	}
	return differ, f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		r.UsersDiffer, r.UsersRevision = differ, usersRevision(r, v.Auth())
		r.AuthWasOff = r.UsersRevision > follow.UsersRevisionFirst && !v.Auth().Enabled
		r.AwaitsUsers = r.AwaitsUsers && differ
		return nil
	})
}

// usersRevision returns Record.UsersRevision. Users are no copy any more once okapi has turned authentication on.
func usersRevision(r *follow.Record, here *state.Auth) int64 {
	if r.AuthWasOff && here.Enabled {
		return min(r.UsersRevision, follow.UsersRevisionFirst)
	}
	return r.UsersRevision
}

// copiedUsers returns the users here, and their revision at the etcd.
func (f *Follower) copiedUsers() (revision int64, here *state.Auth) {
	f.o.Member.Read(func(v state.View) {
		r, _ := f.o.Records.In(v)
		revision, here = usersRevision(&r, v.Auth()), v.Auth()
	})
	return revision, here
}

// usersError returns the error of the last checkUsers.
func (f *Follower) usersError() error {
	if err := f.usersChecked.Load(); err != nil && *err != nil {
		return fmt.Errorf("okapi cannot copy its users and roles: %w", *err)
	}
	return nil
}

// awaitUsers waits while changed users are copied. It returns an error if that fails, or if another member leads.
func (f *Follower) awaitUsers(ctx context.Context) error {
	for f.usersError() == nil && f.o.Records.Load().UsersDiffer {
		if !f.o.Member.Leads() {
			return follow.ErrNotLeading
		}
		if !wait.Sleep(ctx, follow.CutoverPoll) {
			return ctx.Err()
		}
	}
	return f.usersError()
}

// hasOlderUsers reports whether the users of the etcd are from before those of the copy. Only a restore does that.
func (f *Follower) hasOlderUsers(ctx context.Context, source *etcdSource) (bool, error) {
	copied, here := f.copiedUsers()
	if copied <= follow.UsersRevisionFirst {
		return false, nil
	}
	revision, enabled, err := source.authStatus(ctx)
	return revision != usersRevisionUnknown && (revision < copied || revision == copied && here.Enabled && !enabled), err
}

// distrustUsers records that the leader cannot compare the users. Other members may still reach the etcd, and would
// forward the writes of a deleted or anonymous user as okapi's own. Before etcd 3.7, a refusal can be the only sign of
// an auth enable.
func (f *Follower) distrustUsers(ctx context.Context, cause error) {
	hasLogins := usersOf(f.o.Member).Enabled || errors.Is(cause, errNeedsRoot) || errors.Is(cause, errWrongLogin)
	if f.o.Member.Leads() && f.o.followed().IsCopy() && hasLogins {
		_ = f.o.Records.Set(ctx, func(r *follow.Record) { r.UsersDiffer = true }) // The next failure tries again.
	}
}

// wantsLogins reports whether an etcd has authentication on. A client certificate counts as a login for a read.
// Then it tries to log in without a name, which the etcd logs.
func (s *etcdSource) wantsLogins(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, checksInterval)
	defer cancel()
	if s.servers.hasCertificate() {
		err := s.logInWithoutName(ctx)
		return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthFailed)
	}
	_, err := pb.NewKVClient(s).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true, Serializable: true})
	return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCUserEmpty)
}

// logInWithoutName always fails. The error tells whether authentication is on.
func (s *etcdSource) logInWithoutName(ctx context.Context) error {
	_, err := pb.NewAuthClient(s).Authenticate(ctx, &pb.AuthenticateRequest{})
	return cmp.Or(err, rpctypes.ErrGRPCAuthFailed)
}

// hasUsers reports whether the users and roles here are those of an etcd with this status.
func (f *Follower) hasUsers(revision int64, enabled bool) bool {
	copied, here := f.copiedUsers()
	copied = max(copied, follow.UsersRevisionFirst)
	return f.hasOwnLogins() && !enabled && revision != usersRevisionUnknown ||
		revision == copied && (copied == follow.UsersRevisionFirst || enabled == here.Enabled)
}

// hasOwnLogins reports whether an operator has enabled authentication at okapi. An etcd without it must not end that.
func (f *Follower) hasOwnLogins() bool {
	copied, here := f.copiedUsers()
	return copied <= follow.UsersRevisionFirst && here.Enabled
}

func usersOf(m follow.Member) (here *state.Auth) {
	m.Read(func(v state.View) { here = v.Auth() })
	return here
}

// updateUsers copies the users and roles of the etcd, unless they are here. Only a snapshot has their passwords.
func (f *Follower) updateUsers(ctx context.Context, source *etcdSource) error {
	f.updatingUsers <- struct{}{}
	defer func() { <-f.updatingUsers }()
	return f.updateUsersLocked(ctx, source)
}

func (f *Follower) updateUsersLocked(ctx context.Context, source *etcdSource) error {
	if f.o.followed().Phase != command.Following {
		return nil // The copy of the keys begins with the users.
	}
	revision, enabled, err := source.authStatus(ctx)
	if err != nil || f.hasUsers(revision, enabled) {
		return err
	}
	if copied, here := f.copiedUsers(); (copied > follow.UsersRevisionFirst || len(here.Users)+len(here.Roles) == 0) &&
		revision != usersRevisionUnknown {
		if there, err := source.listUsers(ctx, here); err == nil && keepsPasswords(userChanges(here, there), int64(there.Revision)-copied) {
			return f.setUsers(ctx, there)
		}
	}
	return f.readUsersSnapshot(ctx, source, func(k etcdfile.Keys) error { return f.copyUsers(ctx, k) })
}

func (f *Follower) readUsersSnapshot(ctx context.Context, source *etcdSource, read func(etcdfile.Keys) error) error {
	if err := f.requireSpace(ctx, source, usersSnapshot); err != nil {
		return err
	}
	defer f.removeSnapshot(usersSnapshot)
	name := f.snapshotPath(usersSnapshot)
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
	begin := func(r *follow.Record) {
		r.UsersCopies++
		r.AwaitsUsers = r.AwaitsUsers || there.Revision > follow.UsersRevisionFirst
	}
	if err := f.o.Records.Set(ctx, begin); err != nil {
		return err
	}
	if !f.replacesUsers(there) {
		there.Revision = follow.UsersRevisionFirst
	} else {
		here := usersOf(f.o.Member)
		if replacesRoot(here, there) {
			return rootError("at the etcd")
		}
		_, _ = rand.Read(there.TokenKey[:]) // never fails
		f.warnOwnUsers(there)
		p := follow.NewProposer(f.o.Member)
		for _, c := range userChanges(here, there) {
			if err := p.Submit(ctx, c, follow.ExpectOK); err != nil {
				return err
			}
		}
		if err := p.Settle(ctx); err != nil {
			return err
		}
	}
	return f.o.Records.Update(follow.InAnyTerm(ctx), func(v state.View, r *follow.Record) error {
		r.UsersRevision, r.ReplacedUsersRevision = max(int64(there.Revision), follow.UsersRevisionFirst), 0
		r.AuthWasOff = r.UsersRevision > follow.UsersRevisionFirst && !there.Enabled
		r.AwaitsUsers, r.Passwords, r.PasswordsRevision = false, nil, 0
		r.UsersDiffer = follow.CheckTerm(ctx, v) != nil // The next leader may have copied newer ones meanwhile.
		return nil
	})
}

var errUsersDiffer = errors.New("the users or roles of the etcd have just changed: try again")
