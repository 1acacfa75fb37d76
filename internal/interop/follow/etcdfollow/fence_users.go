package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// Before etcd 3.6, a new alarm replaces the applier that checks permissions (apply.go, newApplierV3Corrupt). Until its
// restart, such a server lets anybody change users and roles. okapi warns of that, and does not copy such users.

const adviceUnguarded = "stop all its servers, and start none before all have stopped"

var (
	errUnguarded    = errors.New("the alarm has turned off its checks of permissions, so anybody can add users there: " + adviceUnguarded)
	errUsersSplit   = errors.New("the servers of the etcd have different users, so some would drop writes. " + useSnapshot)
	errUsersChanged = errors.New("the users or roles of the etcd have changed since the cutover, and its version lets anybody do that while it has an alarm. " +
		"Check them and their passwords there, and run okapi follow resume")
)

// losesPermissions reports whether the etcd has logins and such a version.
func (s *etcdSource) losesPermissions(ctx context.Context) (bool, error) {
	status, err := s.status(ctx)
	if err != nil || !isBefore36(status.Version) {
		return false, err
	}
	_, enabled, err := s.authStatus(ctx)
	return enabled || s.wantsLogins(ctx), err
}

// eachServer calls fn for each named server. After a restart, one checks permissions again, and the others do not.
func (s *etcdSource) eachServer(ctx context.Context, fn func(*etcdSource) error) (err error) {
	for _, server := range s.servers.URLs {
		limited, cancel := context.WithTimeout(ctx, follow.AskTimeout)
		one, failed := s.servers.connect(limited, server)
		if cancel(); failed != nil {
			err = cmp.Or(err, fmt.Errorf("check the users of %s: %w. Start it, or run etcdctl member remove for it and take it out of --follow-etcd",
				server, failed))
			continue
		}
		err = cmp.Or(fn(one.source), err)
		one.source.close()
	}
	return err
}

// isUnguarded reports whether a server of an etcd with logins lists its users without one.
func (s *etcdSource) isUnguarded(ctx context.Context) bool {
	if loses, _ := s.losesPermissions(ctx); !loses || !s.wantsLogins(ctx) {
		return false
	}
	return errors.Is(s.eachServer(ctx, func(one *etcdSource) error {
		ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
		defer cancel()
		if _, err := pb.NewAuthClient(one).UserList(ctx, &pb.AuthUserListRequest{}); err == nil {
			return errUnguarded
		}
		return nil
	}), errUnguarded)
}

// checkReplacedUsers stores a verdict if strangers may have changed the users of a replaced etcd. It returns those of
// each server, if the etcd has or had authentication.
func (f *Follower) checkReplacedUsers(ctx context.Context, source *etcdSource) (all []*state.Auth, _ error) {
	r := f.o.Records.Load()
	known := max(r.UsersRevision, r.ReplacedUsersRevision)
	hadLogins := known > follow.UsersRevisionFirst && usersOf(f.o.Member).Enabled // A stranger can turn them off too.
	if hasLogins, err := source.losesPermissions(ctx); err != nil || !hasLogins && !hadLogins {
		return nil, err
	}
	if err := source.requireAllNamed(ctx); err != nil {
		return nil, err
	}
	err := source.eachServer(ctx, func(one *etcdSource) error {
		there, err := f.snapshotUsers(ctx, one)
		all = append(all, there)
		return err
	})
	if err != nil || slices.ContainsFunc(all, func(there *state.Auth) bool { return there.Revision != all[0].Revision }) {
		return nil, cmp.Or(err, errUsersSplit)
	}
	return all, f.o.Records.Set(ctx, func(r *follow.Record) {
		if r.ReplacedUsersRevision = int64(all[0].Revision); r.ReplacedUsersRevision > known {
			r.Rejected = errUsersChanged.Error()
		}
	})
}

// requireAllNamed returns an error unless the named servers are all voters of the etcd.
func (s *etcdSource) requireAllNamed(ctx context.Context) error {
	named := map[uint64]bool{}
	err := s.eachServer(ctx, func(one *etcdSource) error {
		status, err := one.status(ctx)
		named[status.GetHeader().GetMemberId()] = true
		return err
	})
	return cmp.Or(err, s.Request(ctx, func(ctx context.Context) error {
		list, err := pb.NewClusterClient(s).MemberList(ctx, &pb.MemberListRequest{})
		for _, m := range list.GetMembers() {
			if !m.IsLearner && !named[m.ID] {
				return fmt.Errorf("okapi must check the users at each server of the etcd: add %s to --follow-etcd", strings.Join(m.ClientURLs, ","))
			}
		}
		return err
	}))
}

func isBefore36(version string) bool {
	return strings.HasPrefix(version, "3.4.") || strings.HasPrefix(version, "3.5.")
}
