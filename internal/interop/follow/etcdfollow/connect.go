package etcdfollow

import (
	"context"
	"errors"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// etcdAnswer is a new connection, and the revision there.
type etcdAnswer struct {
	source   *etcdSource
	revision int64
}

// connectEtcd connects to the first server that answers and has a leader, and returns the revision there. The
// error wraps the first refusal.
func connectEtcd(ctx context.Context, s *Servers) (*etcdSource, int64, error) {
	first, server, errs := follow.Race[etcdAnswer]{Servers: s.URLs, Connect: s.connect, Discard: func(a etcdAnswer) { a.source.close() }}.Run(ctx)
	if server != "" {
		return first.source, first.revision, nil
	}
	var problems []string
	for i, err := range errs {
		if i > 0 && err.Error() == errs[0].Error() {
			problems[0] = s.URLs[i] + ", " + problems[0]
		} else {
			problems = append(problems, s.URLs[i]+": "+err.Error())
		}
	}
	text := strings.Join(problems, "; ")
	if i := slices.IndexFunc(errs, isRefusal); i >= 0 {
		return nil, 0, outcomeError{text, errs[i]}
	}
	return nil, 0, errors.New(text)
}

// isRefusal reports whether a server runs, and does not accept okapi's login or certificate, or the other way around.
// It takes an error of shorten or connectEtcd. gRPC passes those of TLS only as text.
func isRefusal(err error) bool {
	return errors.Is(err, errNeedsRoot) || errors.Is(err, errWrongLogin) || strings.Contains(err.Error(), "tls: ")
}

// connectCopied is connectEtcd, and returns errOtherEtcd unless the etcd may be the one of the copy.
func connectCopied(ctx context.Context, s *Servers, copied *state.FollowedEtcd) (*etcdSource, int64, error) {
	source, revision, err := connectEtcd(ctx, s)
	if err == nil && !source.mayContinue(copied, revision) {
		source.close()
		return nil, 0, errOtherEtcd
	}
	return source, revision, err
}

// mayContinue reports whether the cluster id and the revision of an etcd fit a copy. Those of a clone do too.
func (s *etcdSource) mayContinue(copied *state.FollowedEtcd, revision int64) bool {
	return s.cluster == copied.Cluster && revision >= copied.Revision
}

func (s *Servers) connect(ctx context.Context, server string) (a etcdAnswer, err error) {
	if a.source, err = dialEtcd(server, s); err != nil {
		return a, err
	}
	if s.User != "" {
		err = a.source.Login(ctx, s.User, s.Password)
	}
	if err == nil || rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCAuthNotEnabled) {
		a.revision, err = a.source.revision(ctx)
	}
	if err != nil {
		a.source.close()
	}
	return a, shorten(err)
}
