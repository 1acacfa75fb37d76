package nacos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The codes of responses that are no HTTP statuses.
const (
	codeNoConfig  = 300
	codeNoSession = 301
	codeNoHandler = 302
)

// partsMax limits the JSON values of a request. Clients send up to 3000 listeners in one, each with four.
const partsMax = 30_000

// setupWait is how long a call waits for the stream of its connection. Older clients do not wait for the setup.
const setupWait = time.Second

func (s *Server) newGRPC() *rpc.Server {
	server := rpc.NewServer(rpc.Options{
		Credentials:       linkCredentials{insecure.NewCredentials()},
		Codec:             codec{},
		MessageBytesMax:   int(s.bodyBytesMax()),
		HeaderBytesMax:    64 << 10,
		StreamsMax:        128,
		HandshakeTimeout:  sessionTTL,
		PingMin:           time.Second,
		KeepaliveInterval: time.Minute,
		KeepaliveTimeout:  sessionTTL,
		CallTimeout:       sessionTTL,
		TimeoutError:      context.DeadlineExceeded,
		Workers:           runtime.GOMAXPROCS(0),
		Memory:            s.Budget.Memory,
		Clock:             clock.Real{},
		Logger:            s.Log,
	})
	unary := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		var p payload
		if err := decode(&p); err != nil {
			return nil, err
		}
		m := s.respond(ctx, &p)
		if err := rpc.Reserve(ctx, registry.SizeOf(m.body)); err != nil {
			return nil, err
		}
		return m.encode(), nil
	}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "Request", Methods: []grpc.MethodDesc{{MethodName: "request", Handler: unary}}}, s)
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "BiRequestStream", Streams: []grpc.StreamDesc{
		{StreamName: "requestBiStream", Handler: s.serveSession, ServerStreams: true, ClientStreams: true},
	}}, s)
	return server
}

// bodyBytesMax limits a request. Escaping can triple the size of a content.
func (s *Server) bodyBytesMax() int64 { return 3*s.Member.RequestBytesMax + registry.RecordBytesMax }

// linkCredentials puts the link into the context of its calls.
type linkCredentials struct {
	credentials.TransportCredentials
}

// ServerHandshake implements credentials.TransportCredentials.
func (linkCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	accepted, _ := conn.(*registry.Conn)
	return conn, &link{Conn: accepted}, nil
}

func linkOf(ctx context.Context) *link {
	from, _ := peer.FromContext(ctx)
	l, _ := from.AuthInfo.(*link)
	return l
}

// respond serves a call. Errors travel in the response. Clients repeat a call after an ErrorResponse, and look for
// missing content, missing permissions and conflicts in a response of the usual type.
func (s *Server) respond(ctx context.Context, p *payload) message {
	c := &call{Server: s, began: time.Now()}
	r, isKnown := s.calls[p.kind]
	if !isKnown {
		err := unsupported(p.kind)
		s.Count(registry.UnknownRequest, err)
		return c.failure("ErrorResponse", codeNoHandler, err)
	}
	body, err := c.serveGRPC(ctx, r, p)
	s.Count(p.kind, err)
	switch code := admin.StatusOf(err); {
	case err == nil:
		body["resultCode"], body["errorCode"], body["success"], body["requestId"] = http.StatusOK, 0, true, c.RequestID
		return message{r.response, body}
	case errors.Is(err, errNoSession) && r.Who != auth.Everybody: // Go and Python would take this code for a passed health check.
		return c.failure("ErrorResponse", codeNoSession, err)
	case code == http.StatusNotFound:
		return c.failure(r.response, codeNoConfig, err)
	case code == http.StatusForbidden, code == http.StatusConflict, code == http.StatusInsufficientStorage,
		r.Cost == auth.Writes && (s.Registry.IsCutOff() || errors.Is(err, admin.ErrIncomplete)):
		// After an ErrorResponse, Go's client would register in a loop.
		return c.failure(r.response, code, err)
	default:
		return c.failure("ErrorResponse", code, err)
	}
}

func (c *call) failure(kind string, code int, err error) message {
	return message{kind, object{
		"resultCode": http.StatusInternalServerError, "errorCode": code, "success": false, "message": "okapi: " + err.Error(), "requestId": c.RequestID,
	}}
}

func (c *call) serveGRPC(ctx context.Context, r route, p *payload) (object, error) {
	l := linkOf(ctx)
	if !l.Admit() {
		return nil, registry.ErrTooManyClients
	}
	if p.kind != serverCheck {
		setup, cancel := context.WithTimeout(ctx, setupWait)
		defer cancel()
		_ = wait.Until(setup, l.hadSession.Load) // A timeout leaves no session.
		if c.session = l.session.Load(); c.session == nil {
			return nil, errNoSession
		}
		c.session.silentTicks.Store(0)
	}
	err := c.identify(ctx, p.kind, r.Request, l.RemoteAddr().String(), registry.Login{Token: p.token})
	if r.Who != auth.Everybody {
		c.session.firstLogin.CompareAndSwap(0, int32(admin.StatusOf(err)))
	}
	if err != nil {
		return nil, err
	}
	if err := admin.CheckParts(p.body, partsMax); err != nil {
		return nil, registry.Invalid("the request cannot be read: %v", err)
	}
	if r.Who != auth.Everybody { // These have no parameters, so a stranger cannot make the member decode any.
		if err := json.Unmarshal(p.body, &c.parameters); err != nil {
			return nil, registry.Invalid("the request cannot be read: %.200v", err)
		}
	}
	return r.serve(c, ctx)
}

func (*call) checkServer(ctx context.Context) (object, error) {
	return object{"connectionId": fmt.Sprintf("%d_%s", time.Now().UnixMilli(), linkOf(ctx).RemoteAddr()), "supportAbilityNegotiation": true}, nil
}

func (*call) checkHealth(context.Context) (object, error) { return object{}, nil }
