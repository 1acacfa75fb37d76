package etcd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// logIn returns a token that the current server accepts: the last one if possible. It is empty if none is needed.
//
// etcd's client does not get the password. It would log in for each new stream, which costs the server a bcrypt hash,
// and it would add watches to a stream whose token has expired.
func (s *Store) logIn(ctx context.Context, last string) (string, error) {
	if s.config.User == "" || s.config.Password == "" {
		if err := s.checkToken(ctx, ""); isTokenError(err) {
			return "", fmt.Errorf("%w: the servers require a login: use WithLogin with a user and a password: %w", store.ErrPermission, err)
		}
		return "", nil
	}
	if last != "" {
		// A timeout counts against the token: a restored etcd does not answer one that is newer than its data.
		if err := s.checkToken(ctx, last); err == nil || isRefusal(err) {
			return last, nil
		}
	}
	granted, err := s.client.Authenticate(clientv3.WithRequireLeader(ctx), s.config.User, s.config.Password)
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	if err != nil {
		return last, markPermission(fmt.Errorf("log in as %s: %w", s.config.User, err))
	}
	return granted.Token, nil
}

// checkToken makes a read that needs no leader.
func (s *Store) checkToken(ctx context.Context, token string) error {
	ctx, cancel := context.WithTimeout(withToken(ctx, token), s.config.TTL/5)
	defer cancel()
	_, err := s.client.Get(ctx, s.config.Prefix+"/", clientv3.WithSerializable(), clientv3.WithCountOnly())
	return err
}

// withToken makes a call carry a token. etcd's client has one watch stream for each set of metadata, and so for each
// token. Metadata of the caller is dropped, because it may have a token for another service.
func withToken(ctx context.Context, token string) context.Context {
	fields := metadata.MD{}
	if token != "" {
		fields.Set(rpctypes.TokenFieldNameGRPC, token)
	}
	return metadata.NewOutgoingContext(ctx, fields)
}
