package nacos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// call is one request, of either transport.
type call struct {
	*Server
	parameters
	caller  command.Caller
	session *session // nil over HTTP
}

// parameters are the fields of all requests, with their names in gRPC's JSON.
type parameters struct {
	RequestID string

	serviceName
	Type                   string
	Instance               instance
	Instances              []instance
	Cluster, Clusters      string
	Subscribe, HealthyOnly bool
	PageNo, PageSize       int
	Selector               string

	configName
	Content, CasMD5, Tag string
	AdditionMap          struct{ Tag, BetaIPs, EncryptedDataKey string }
	Listen               bool
	ConfigListenContexts []knownConfig
}

// login has the credentials of a request. Node's client has no token, and always sends its password.
type login struct{ token, user, password string }

func isWrongLogin(err error) bool {
	return errors.Is(err, auth.ErrToken) || errors.Is(err, auth.ErrPassword) || errors.Is(err, auth.ErrNoPassword)
}

// identify finds the caller, and checks that it may make a request.
func (c *call) identify(ctx context.Context, name string, row auth.Request, remote string, by login) error {
	if row.Who == auth.Everybody {
		return nil
	}
	caller, err := c.Member.Authenticator.Caller(ctx, by.token)
	if by.token == "" && by.user != "" {
		caller, err = c.Member.Authenticator.Login(ctx, by.user, by.password)
	}
	if err != nil && !isWrongLogin(err) {
		return fmt.Errorf("the login could not be checked in time (%w): try again", err)
	}
	c.caller = c.Member.Authenticator.WithOrigin(auth.Origin(remote), caller)
	if c.caller.Connection = remote; err == nil && c.isLoggedIn(&c.caller) {
		return nil
	}
	err = refuse(http.StatusForbidden, "authentication is on, and the request has no valid login: set username and password to those of an etcd user")
	if row.Cost == auth.Writes {
		c.Member.Audit(c.caller, err, "operation", name)
	}
	return err
}

func (s *Server) isLoggedIn(caller *command.Caller) (is bool) {
	s.Member.Data.Read(func(v state.View) { is = v.IsLoggedIn(caller) == state.OK })
	return is
}

// count counts a request. name is that of a route, or unknownRequest.
func (s *Server) count(name string, err error) {
	s.Metrics.RegistryRequest("nacos", name, strconv.Itoa(admin.StatusOf(err)))
}

const unknownRequest = "unknown"

func refuse(status int, text string, args ...any) error {
	return admin.Refuse(status, "", fmt.Sprintf(text, args...))
}

func invalid(text string, args ...any) error { return refuse(http.StatusBadRequest, text, args...) }

func unsupported(what string) error {
	return refuse(http.StatusNotImplemented, "%.100s is not supported: see docs/nacos.md", what)
}

// isFinal reports whether repeating an attempt would give the same result.
func isFinal(err error) bool {
	status := admin.StatusOf(err)
	return status < http.StatusInternalServerError && status != http.StatusConflict // A conflict ends, as with a cutover.
}

var errNoMemory = errors.New("this member has no memory for more subscriptions, listeners and instances: use fewer, or another member")
