package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// callGuard checks every call before its handler, and refuses it if its metadata requires that. Refused calls are
// counted too.
type callGuard struct {
	replica Replica
	authn   *auth.Authenticator
	leader  *leaderWatch
	serving *servingWait
	metrics *telemetry.Metrics
	// requests has the calls that are served, by their full names.
	requests map[string]auth.Request
	audit    auditor
}

// unary is the interceptor of unary calls.
func (g *callGuard) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := g.admit(ctx, "unary", info.FullMethod); err != nil {
		g.audit.noteRefusal(ctx, g.authn, req, err)
		return nil, err
	}
	return next(ctx, req)
}

// stream is the interceptor of streams.
func (g *callGuard) stream(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := g.admit(s.Context(), "stream", info.FullMethod); err != nil {
		return err
	}
	if wantsLeader(s.Context()) {
		return g.leader.serve(srv, s, info.FullMethod, next)
	}
	return next(srv, s)
}

// admit checks the metadata that etcd's clients send with a call (server/etcdserver/api/v3rpc/interceptor.go). The
// version of their API must be text. A call that requires a leader is refused at once if none is known, not after a
// timeout. With authentication on, calls for root are refused to all others.
func (g *callGuard) admit(ctx context.Context, kind, method string) error {
	if _, known := g.requests[method]; !known {
		return status.Errorf(codes.Unimplemented, "okapi: %s has no row that says who may call it", method)
	}
	version, valid := apiVersion(ctx)
	if !valid {
		return rpctypes.ErrGRPCInvalidClientAPIVersion
	}
	g.metrics.Client(kind, version).Inc()
	if wantsLeader(ctx) && g.replica.Status().LeaderID == 0 {
		return rpctypes.ErrGRPCNoLeader
	}
	if err := g.serving.await(ctx, method); err != nil {
		return err
	}
	if !g.authn.On() {
		return nil
	}
	return g.authorize(ctx, method)
}

// authorize checks a call by its row in Requests. Permissions for keys are checked when the call is carried out.
func (g *callGuard) authorize(ctx context.Context, method string) error {
	may := state.View.MayManage
	switch g.requests[method].Who {
	case auth.Everybody, auth.PerItem, auth.Own:
		return nil
	case auth.AnyUser:
		may = state.View.IsLoggedIn
	}
	who, err := identify(ctx, g.authn)
	if err != nil {
		return err
	}
	code := state.OK
	g.replica.Read(func(v state.View) { code = may(v, &who) })
	return refusal(code, "")
}

// splitMethod splits the full name of a method, such as /etcdserverpb.KV/Range.
func splitMethod(full string) (service, name string) {
	service, name, _ = strings.Cut(strings.TrimPrefix(full, "/"), "/")
	return service, name
}

// apiVersion returns the version of etcd's API that a call names, or "", and whether that is valid text.
func apiVersion(ctx context.Context) (version string, valid bool) {
	if versions := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey); len(versions) > 0 {
		version = versions[0]
	}
	return version, utf8.ValidString(version)
}

// wantsLeader reports whether a call must only be served while a leader is known.
func wantsLeader(ctx context.Context) bool {
	values := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(values) > 0 && values[0] == rpctypes.MetadataHasLeader
}

// client is what the connection tells about its client.
type client struct {
	credentials.AuthInfo
	origin []command.Identity
	// connection is command.Caller.Connection.
	connection string
	// scans is zero unless the call came over a gRPC connection.
	scans scanPlaces
	// remote is the address of a connection from a trusted proxy, and proxies are the trusted ones. proxies is nil for
	// all other connections.
	remote  string
	proxies auth.Proxies
}

// originOf returns the address of a call's client. Behind a trusted proxy, it comes from the metadata of the call.
func originOf(ctx context.Context) []command.Identity {
	c := clientOf(ctx)
	if c.proxies == nil {
		return c.origin
	}
	return auth.Origin(c.proxies.Client(c.remote, metadata.ValueFromIncomingContext(ctx, "x-forwarded-for")))
}

// clientOf returns the client of a call. It is empty for a call from inside the process.
func clientOf(ctx context.Context) *client {
	if p, ok := peer.FromContext(ctx); ok {
		if c, ok := p.AuthInfo.(*client); ok {
			return c
		}
	}
	return new(client)
}

// connCredentials are the credentials of the gRPC server. They see each connection first, and store what is known of
// its client for all its calls.
type connCredentials struct {
	credentials.TransportCredentials
	proxies auth.Proxies
}

// ServerHandshake implements credentials.TransportCredentials.
func (g connCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := g.TransportCredentials.ServerHandshake(conn)
	if err != nil {
		return nil, nil, err
	}
	if begun, ok := conn.(*ports.PrefixedConn); ok {
		info = clientInfo(begun.Conn, info)
	}
	c := &client{AuthInfo: info, origin: auth.Origin(conn.RemoteAddr().String()), connection: conn.RemoteAddr().String()}
	c.scans = newScanPlaces()
	if remote := conn.RemoteAddr().String(); g.proxies.Has(remote) {
		c.remote, c.proxies = remote, g.proxies
	}
	return conn, c, nil
}

// identify returns the caller of a call. While authentication is off, all callers are anonymous, and tokens are
// ignored, as in etcd. A client without a token is identified by its certificate (server/auth/store.go,
// AuthInfoFromTLS).
func identify(ctx context.Context, authn *auth.Authenticator) (command.Caller, error) {
	who, err := identifyUser(ctx, authn)
	who.Connection = clientOf(ctx).connection
	return authn.WithOrigin(originOf(ctx), who), err
}

func identifyUser(ctx context.Context, authn *auth.Authenticator) (command.Caller, error) {
	if !authn.On() {
		return command.Caller{Protocol: command.Etcd}, nil
	}
	if who, known := auth.KnownCaller(ctx); known {
		return who, nil
	}
	token := tokenOf(ctx)
	if token == "" {
		return authn.Certified(commonName(ctx)), nil
	}
	who, err := authn.Caller(ctx, token)
	if err != nil {
		return who, authError(ctx, err)
	}
	return who, nil
}

// withCaller stores the caller in the context of a call. The call may wait for longer than an unused token lives. Each
// step still checks what the user may do, and whether the password has changed since.
func withCaller(ctx context.Context, authn *auth.Authenticator) context.Context {
	who, err := identify(ctx, authn)
	if err != nil || who.User == "" {
		return ctx // the first step returns the error
	}
	return auth.WithCaller(ctx, who)
}

// tokenOf returns the token of a call; empty if there is none.
func tokenOf(ctx context.Context) string {
	for _, field := range [...]string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if tokens := metadata.ValueFromIncomingContext(ctx, field); len(tokens) > 0 {
			return strings.TrimPrefix(tokens[0], "Bearer ")
		}
	}
	return ""
}

// commonName returns the common name in the verified certificate of a client; empty if there is none.
func commonName(ctx context.Context) string {
	secured, ok := clientOf(ctx).AuthInfo.(credentials.TLSInfo)
	if !ok {
		return ""
	}
	return verifiedName(secured.State)
}

// verifiedName returns the common name in the verified certificate of a connection; empty if there is none.
func verifiedName(s tls.ConnectionState) string {
	if len(s.VerifiedChains) == 0 {
		return ""
	}
	return s.VerifiedChains[0][0].Subject.CommonName
}

// errNoPassword has no status in etcd either (server/auth/store.go, ErrNoPasswordUser).
var errNoPassword = status.Error(codes.Unknown, "auth: authentication failed, password was given for no password user")

// authError returns the status for an error of the authenticator.
func authError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, auth.ErrToken):
		return rpctypes.ErrGRPCInvalidAuthToken
	case errors.Is(err, auth.ErrPassword):
		return rpctypes.ErrGRPCAuthFailed
	case errors.Is(err, auth.ErrNoPassword):
		return errNoPassword
	case errors.Is(err, auth.ErrOff):
		return rpctypes.ErrGRPCAuthNotEnabled
	default:
		return readError(ctx, err)
	}
}
