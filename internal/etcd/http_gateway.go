package etcd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/etcd/recipepb"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/ports"
)

// gateway serves the API as JSON under /v3/ (server/embed/serve.go, registerGateway). etcd's generated code translates
// the JSON and the paths. The calls go to the gRPC server from inside the process.
//
// A connection has one request at a time, so at most one answer, or one message of a stream, waits for its client. A
// client may be idle between two requests for any time. Sending a request and reading its answer have time limits, for
// each piece.
type gateway struct {
	mux     *runtime.ServeMux
	authn   *auth.Authenticator
	serving *servingWait
	// bodyBytesMax limits a request. Binary data is a third longer in JSON than in a message, and the names of fields
	// are added.
	bodyBytesMax int64
}

// newGateway makes a gateway to the services of a server.
func newGateway(o Options, server grpc.ClientConnInterface, serving *servingWait) *gateway {
	mux := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, &runtime.JSONPb{
		MarshalOptions: protojson.MarshalOptions{UseProtoNames: true}, UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}))
	ctx := context.Background() // nothing is dialled
	err := errors.Join(
		gw.RegisterKVHandlerClient(ctx, mux, pb.NewKVClient(server)),
		gw.RegisterWatchHandlerClient(ctx, mux, pb.NewWatchClient(server)),
		gw.RegisterLeaseHandlerClient(ctx, mux, pb.NewLeaseClient(server)),
		gw.RegisterClusterHandlerClient(ctx, mux, pb.NewClusterClient(server)),
		gw.RegisterMaintenanceHandlerClient(ctx, mux, pb.NewMaintenanceClient(server)),
		gw.RegisterAuthHandlerClient(ctx, mux, pb.NewAuthClient(server)),
		recipepb.RegisterLockHandlerClient(ctx, mux, recipepb.NewLockClient(server)),
		recipepb.RegisterElectionHandlerClient(ctx, mux, recipepb.NewElectionClient(server)),
	)
	invariant.Assert(err == nil, "the paths of etcd's API fit together", err)
	return &gateway{mux: mux, authn: o.Authenticator, serving: serving, bodyBytesMax: bodyBytes(o)}
}

// LocalGateway returns a gateway without a port, for requests that have their caller from auth.WithCaller. The first
// call makes it. It serves no streams: nobody runs its server.
func LocalGateway(options func() Options) func() http.Handler {
	return sync.OnceValue(func() http.Handler {
		o := options()
		o.Listeners, o.Secure, o.Probes, o.Gateway, o.V2 = nil, nil, nil, true, false
		return New(o).gateway
	})
}

// operationBytes is what field names and line breaks add to an operation of a txn.
const operationBytes = 512

// bodyBytes returns the largest JSON size of a request that gRPC would accept: binary fields grow by a third, and each
// operation by its field names.
func bodyBytes(o Options) int64 {
	return 2*int64(o.MaxRequestBytes+receiveOverheadBytes) + 3*int64(o.MaxTxnOps)*operationBytes
}

// SilenceLibraries keeps the messages of the gRPC libraries off the process's standard error. They would write a line
// for each malformed request, with parts of it. Call it once, before anything uses gRPC.
func SilenceLibraries() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
}

// ServeHTTP implements http.Handler.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !g.serving.isServing() { // At once, because many clients then try another member.
		g.refuse(w, r, status.Error(codes.Unavailable, "okapi: "+g.serving.notServingReason()))
		return
	}
	if name := httpCommonName(r.Context()); g.authn.On() && g.authn.Certified(name).User != "" && !logsIn(r) {
		// The text is etcd's (serve.go, accessController). A client with a certificate and no token would have another
		// identity here than over gRPC. etcd also refuses one with a token.
		http.Error(w, "CommonName of client sending a request against gateway will be ignored and not used as expected", http.StatusBadRequest)
		return
	}
	timed := &timedWriter{w, http.NewResponseController(w)}
	body, err := receiveBody(timed.control, r.Body, g.bodyBytesMax)
	if err != nil {
		g.refuse(timed, r, err)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if rest, old := strings.CutPrefix(r.URL.Path, "/v3beta/"); old {
		r.URL.Path = "/v3/" + rest
	}
	g.mux.ServeHTTP(timed, r)
}

// logsIn reports whether a request has a token, or wants one.
func logsIn(r *http.Request) bool {
	return r.Header.Get("Authorization") != "" || strings.HasSuffix(r.URL.Path, "/auth/authenticate")
}

// receiveBody reads a request to its end, also one that starts a stream. HTTP/1 answers only complete requests, so
// etcd's clients send everything for a stream at once.
//
// A request that is too large is still read for a while, and dropped. Many clients read the answer only after sending
// everything, and would lose it if the connection ended before.
func receiveBody(control *http.ResponseController, from io.Reader, bytesMax int64) ([]byte, error) {
	var body bytes.Buffer
	dropped, began := int64(0), clock.Real{}.Now()
	for {
		now := clock.Real{}.Now()
		left := httpBodyTimeout + time.Duration(int64(body.Len())+dropped)*httpByteTimeout - now.Sub(began)
		if err := control.SetReadDeadline(now.Add(min(left, httpPieceTimeout))); err != nil {
			return nil, err
		}
		_, err := io.CopyN(&body, from, httpPieceBytes)
		switch tooLarge := int64(body.Len())+dropped > bytesMax; {
		case tooLarge && err == nil && dropped < httpDropBytesMax:
			dropped += int64(body.Len())
			body.Reset()
		case tooLarge:
			return nil, status.Errorf(codes.ResourceExhausted, "okapi: the request is larger than %d bytes", bytesMax)
		case errors.Is(err, io.EOF):
			// net/http may be reading already, to see when the client goes.
			return body.Bytes(), control.SetReadDeadline(time.Time{})
		case err != nil:
			return nil, status.Errorf(codes.Canceled, "okapi: the request is incomplete: %v", err)
		}
	}
}

// refuse answers a request with an error.
func (g *gateway) refuse(w http.ResponseWriter, r *http.Request, err error) {
	_, out := runtime.MarshalerForRequest(g.mux, r)
	runtime.HTTPError(r.Context(), g.mux, out, w, r, err)
}

// The time that a client has to send a request and to read an answer.
const (
	// httpPieceTimeout is for each piece of a request, and of an answer.
	httpPieceTimeout = 2 * time.Minute
	// httpBodyTimeout is for a whole request, plus httpByteTimeout for each byte.
	httpBodyTimeout = 2 * time.Minute
	httpPieceBytes  = 64 << 10
	// httpDropBytesMax is how much of a request that is too large is read and dropped before the answer.
	httpDropBytesMax = 64 << 20
	// httpByteTimeout is added for each byte. So clients with large requests or answers must manage 64 KiB/s.
	httpByteTimeout = time.Second / (64 << 10)
)

// timedWriter gives each piece of an answer a time limit. It must not split a piece: clients take one chunk of HTTP/1
// for one message of a stream.
type timedWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

// Unwrap implements what http.ResponseController looks for.
func (p *timedWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// Write implements http.ResponseWriter.
func (p *timedWriter) Write(b []byte) (int, error) {
	if err := p.control.SetWriteDeadline(clock.Real{}.Now().Add(httpPieceTimeout + time.Duration(len(b))*httpByteTimeout)); err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

// commonNameKey is the context key for the common name in the certificate of an HTTP client.
type commonNameKey struct{}

// withCommonName adds that name to the context of a connection, and the address of the port.
func withCommonName(ctx context.Context, conn net.Conn) context.Context {
	ctx = context.WithValue(ctx, http.LocalAddrContextKey, conn.LocalAddr())
	if begun, ok := conn.(*ports.PrefixedConn); ok {
		if secured, ok := begun.Conn.(*tls.Conn); ok {
			return context.WithValue(ctx, commonNameKey{}, verifiedName(secured.ConnectionState()))
		}
	}
	return ctx
}

// isSecure reports whether the request came over TLS.
func isSecure(ctx context.Context) bool { return ctx.Value(commonNameKey{}) != nil }

// httpCommonName returns the common name of an HTTP client; empty without a certificate.
func httpCommonName(ctx context.Context) string {
	name, _ := ctx.Value(commonNameKey{}).(string)
	return name
}
