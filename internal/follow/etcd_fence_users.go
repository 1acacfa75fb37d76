package follow

import (
	"context"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/etcdfile"
)

// Before etcd 3.6, a new alarm replaces the applier that checks permissions (apply.go, newApplierV3Corrupt). Until its
// restart, such a server lets anybody change users and roles. okapi warns of that, and does not copy such users.

const adviceUnguarded = "close its client port to all but okapi, or restart or stop all its servers"

var (
	errUnguarded    = errors.New("the alarm has turned off its checks of permissions, so anybody can add users there: " + adviceUnguarded)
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

// isUnguarded reports whether an etcd with logins lists its users without one.
func (s *etcdSource) isUnguarded(ctx context.Context) bool {
	if loses, _ := s.losesPermissions(ctx); !loses || !s.wantsLogins(ctx) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, checksInterval)
	defer cancel()
	_, err := pb.NewAuthClient(s).UserList(ctx, &pb.AuthUserListRequest{})
	return err == nil
}

// checkReplacedUsers stores a verdict if strangers may have changed the users of a replaced etcd. It does so
// once: the operator changes them too.
func (f *EtcdFollower) checkReplacedUsers(ctx context.Context, source *etcdSource) error {
	status, err := source.status(ctx)
	r := f.o.Records.Load()
	known := max(r.UsersRevision, r.ReplacedUsersRevision)
	if err != nil || r.UsersReported || !isBefore36(status.Version) || known <= usersRevisionFirst || !usersOf(f.o.Member).Enabled {
		return err
	}
	return f.readUsersSnapshot(ctx, source, func(k etcdfile.Keys) error {
		there, err := k.Users()
		if err != nil {
			return err
		}
		return f.o.Records.set(ctx, func(r *Record) {
			if r.ReplacedUsersRevision = int64(there.Revision); r.ReplacedUsersRevision > known {
				r.Rejected, r.UsersReported = errUsersChanged.Error(), true
			}
		})
	})
}

func isBefore36(version string) bool {
	return strings.HasPrefix(version, "3.4.") || strings.HasPrefix(version, "3.5.")
}
