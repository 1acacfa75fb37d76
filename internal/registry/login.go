package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Login has the credentials of a request: an etcd token, or else a user with its password.
type Login struct {
	Token, User, Password string
	// Advice tells a user of the protocol how to log in.
	Advice string
}

// IsWrongLogin reports whether an error of the Authenticator is about the credentials.
func IsWrongLogin(err error) bool {
	return errors.Is(err, auth.ErrToken) || errors.Is(err, auth.ErrPassword) || errors.Is(err, auth.ErrNoPassword)
}

// Identify returns the caller of a request, if its row admits it. A refusal has the status 403.
func (s *Server) Identify(ctx context.Context, name string, row auth.Request, remote string, by Login) (command.Caller, error) {
	if row.Who == auth.Everybody {
		return command.Caller{Protocol: command.Etcd}, nil
	}
	caller, err := s.Member.Authenticator.Caller(ctx, by.Token)
	if by.Token == "" && by.User != "" {
		caller, err = s.Member.Authenticator.Login(ctx, by.User, by.Password)
	}
	if err != nil && !IsWrongLogin(err) {
		return caller, fmt.Errorf("the login could not be checked in time (%w): try again", err)
	}
	caller = s.Member.Authenticator.WithOrigin(auth.Origin(remote), caller)
	if caller.Connection = remote; err == nil && s.IsLoggedIn(&caller) {
		return caller, nil
	}
	err = Refuse(http.StatusForbidden, "authentication is on, and the request has no valid login: %s", by.Advice)
	if row.Cost == auth.Writes {
		s.Member.Audit(caller, err, "operation", name)
	}
	return caller, err
}

// IsLoggedIn reports whether the login of a caller is still valid.
func (s *Server) IsLoggedIn(caller *command.Caller) (is bool) {
	s.Member.Data.Read(func(v state.View) { is = v.IsLoggedIn(caller) == state.OK })
	return is
}

// Probes is the row of a request that needs no login.
func Probes() auth.Request {
	return auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Unbounded}
}

// LogsIn is the row of a request that checks a password.
func LogsIn() auth.Request {
	return auth.Request{Who: auth.Everybody, Cost: auth.Hash, Budget: auth.Processors}
}

// Reads is the row of a request that reads.
func Reads() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Answers}
}

// Waits is the row of a request that may wait for a change.
func Waits() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: auth.Answers}
}

// Writes is the row of a request that writes.
func Writes() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Writes, Budget: auth.Commands}
}
