package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	v2 "github.com/okapi-kv/okapi/internal/etcd/v2"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

// v2Server serves etcd's version 2 API under /v2/, as etcd 2.3 did (etcdserver/etcdhttp/client.go). Its tree of files
// and directories is the tree of znodes: /v2/keys/a is the znode /a, and so the key /zk/a.
//
// # Idea
//
// A request reads its node, decides what to do, and writes with a Txn that only succeeds if the node is unchanged. If
// it has changed, the request starts again. So no other writer can come in between, through any API, and the rules of
// the other APIs hold here too. The first read may be old; the Txn notices that. Before a request is refused, it reads
// again, linearizably.
//
// A znode does not say whether it is a file. These rules decide:
//
//   - A node with children is a directory.
//   - A node without children is a file if it has data or an owner, or if its data were set after its creation. So one
//     Txn creates an empty file and then sets it.
//   - A file with a TTL has a lease of its own. A directory with a TTL has a hidden child with a lease, and is deleted
//     with its last child. Its files have the same lease.
type v2Server struct {
	kv         *kvServer
	leaseTimes Leases
	minTTL     int64 // s
	clock      clock.Clock
	random     io.Reader
	// lease, watch and cluster are the other services, called from inside the process.
	lease        pb.LeaseClient
	watch        pb.WatchClient
	cluster      pb.ClusterClient
	bodyBytesMax int64
	counts       *v2Counts
	// origins are the web pages that may use passwords and certificates stored in a browser; see isForged.
	origins     []string
	crossOrigin http.CrossOriginProtection
}

// newV2 makes a v2Server that calls the services of a server.
func newV2(o Options, kv *kvServer, services grpc.ClientConnInterface) *v2Server {
	s := &v2Server{
		kv: kv, leaseTimes: o.Leases, minTTL: o.MinLeaseTTL, clock: o.Clock, random: o.Random,
		lease: pb.NewLeaseClient(services), watch: pb.NewWatchClient(services), cluster: pb.NewClusterClient(services),
		origins:      o.Origins,
		bodyBytesMax: 3*int64(o.MaxRequestBytes) + receiveOverheadBytes, // a byte can take three in a form
	}
	s.counts = newV2Counts(o.Clock.Now())
	return s
}

// handler routes the paths of the API.
func (s *v2Server) handler() http.Handler {
	mux := http.NewServeMux()
	for path, serve := range map[string]func(http.ResponseWriter, *http.Request){
		"/v2/keys": s.serveKeys, "/v2/keys/": s.serveKeys, "/v2/machines": s.serveMachines, "/v2/members": s.serveMembers, "/v2/members/": s.serveMembers,
		"/v2/stats/self": s.serveSelf, "/v2/stats/leader": s.serveLeader, "/v2/stats/store": s.serveStore,
	} {
		handle(mux, path, serve)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.isForged(r) {
			http.Error(w, "okapi: pages of other web sites may not do this; to let one use /v2/, add its name to --cors", http.StatusForbidden)
			return
		}
		w.Header().Set("X-Etcd-Cluster-Id", strconv.FormatUint(s.kv.replica.Status().ClusterID, 16))
		mux.ServeHTTP(w, r)
	})
}

// isForged reports whether a page of another site makes a visitor's browser change something, with a password or
// certificate that the browser adds by itself. Browsers never add tokens by themselves. A page that may do this must be
// named in the origins. "*" is only for pages that need no credentials.
func (s *v2Server) isForged(r *http.Request) bool {
	_, _, password := r.BasicAuth()
	return s.kv.authn.On() && (password || httpCommonName(r.Context()) != "") &&
		!slices.Contains(s.origins, r.Header.Get("Origin")) && s.crossOrigin.Check(r) != nil
}

// serveKeys answers a request for /v2/keys.
func (s *v2Server) serveKeys(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "HEAD", "GET", "PUT", "POST", "DELETE") {
		return
	}
	timed := &timedWriter{w, http.NewResponseController(w)}
	request, refused := s.parse(timed, r)
	if refused != nil {
		s.refuse(timed, refused)
		return
	}
	ctx, err := s.identify(r)
	if err != nil {
		s.noteRefusal(r.Context(), request, err)
		s.refuse(timed, v2Error(err, 0))
		return
	}
	if request.Wait {
		s.wait(ctx, timed, request)
		return
	}
	limited, cancel := context.WithTimeout(ctx, s.kv.requestTimeout)
	defer cancel()
	event, index, refused := s.execute(limited, request)
	s.counts.add(request.Action, refused == nil)
	if refused == nil {
		s.kv.metrics.V2Request(request.Action)
	}
	if refused != nil {
		s.refuse(timed, refused)
		return
	}
	if err := budget.Prepare(ctx, event.Bytes()); err != nil {
		http.Error(timed, err.Error(), http.StatusServiceUnavailable)
		return
	}
	s.head(timed, index)
	if event.Made() {
		timed.WriteHeader(http.StatusCreated)
	}
	writeJSON(timed, event)
}

// allowed answers 405 to all methods except the given ones, and reports whether the request may go on.
func allowed(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	w.Header().Set("Allow", strings.Join(methods, ","))
	http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	return false
}

// parse reads a request with its form, which may be in the URL, in the body, or in both.
func (s *v2Server) parse(timed *timedWriter, r *http.Request) (*v2.Request, *v2.Error) {
	body, err := receiveBody(timed.control, r.Body, s.bodyBytesMax)
	if err != nil {
		return nil, v2.NewError(v2.InvalidForm, status.Convert(err).Message(), 0)
	}
	form, err := url.ParseQuery(r.URL.RawQuery)
	if err == nil && r.Method != http.MethodDelete {
		var more url.Values
		more, err = formOf(r.Header.Get("Content-Type"), body)
		for name, values := range more { // in any order, because the names differ
			form[name] = append(values, form[name]...)
		}
	}
	if err != nil {
		return nil, v2.NewError(v2.InvalidForm, err.Error(), 0)
	}
	return v2.Parse(r.Method, strings.TrimPrefix(r.URL.Path, "/v2/keys"), form)
}

// formOf returns the form in a body. A body of another type is ignored, as in etcd.
func formOf(contentType string, body []byte) (url.Values, error) {
	switch kind, options, _ := mime.ParseMediaType(contentType); kind {
	case "application/x-www-form-urlencoded":
		return url.ParseQuery(string(body))
	case "multipart/form-data":
		form, err := multipart.NewReader(bytes.NewReader(body), options["boundary"]).ReadForm(int64(len(body)))
		if err != nil {
			return nil, err
		}
		return form.Value, form.RemoveAll()
	}
	return nil, nil
}

// identify finds out who sent a request. It returns a context with that caller, for the other services.
func (s *v2Server) identify(r *http.Request) (context.Context, error) {
	ctx := r.Context()
	if !s.kv.authn.On() {
		return ctx, nil
	}
	who, err := s.user(ctx, r)
	if err != nil {
		return nil, authError(ctx, err)
	}
	return auth.WithCaller(ctx, who), nil
}

// user returns the user who sent a request, by a password, a token or a certificate.
func (s *v2Server) user(ctx context.Context, r *http.Request) (command.Caller, error) {
	limited, cancel := context.WithTimeout(ctx, s.kv.requestTimeout)
	defer cancel()
	if name, password, given := r.BasicAuth(); given {
		return s.kv.authn.Login(limited, name, password)
	}
	if token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "); token != "" {
		return s.kv.authn.Caller(limited, token)
	}
	return s.kv.authn.Certified(httpCommonName(ctx)), nil
}

// v2Error returns the error of this API for an error of another service.
func v2Error(err error, index int64) *v2.Error {
	var own *v2.Error
	if errors.As(err, &own) {
		return own
	}
	text, code := status.Convert(err).Message(), v2.RaftInternal
	switch clientErr := rpctypes.Error(err); {
	case isOneOf(clientErr, rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound,
		rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthFailed), errors.Is(err, errNoPassword):
		return v2.NewError(v2.Unauthorized, "Insufficient credentials", 0)
	case isOneOf(clientErr, rpctypes.ErrNoLeader, rpctypes.ErrLeaderChanged):
		code = v2.LeaderElect
	case isOneOf(clientErr, rpctypes.ErrRequestTooLarge):
		code = v2.InvalidForm
	case status.Code(err) == codes.InvalidArgument, status.Code(err) == codes.FailedPrecondition:
		code = v2.InvalidField
	}
	return v2.NewError(code, text, index)
}

func isOneOf(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(t error) bool { return errors.Is(err, t) })
}

// refuse answers a request with an error.
func (s *v2Server) refuse(w http.ResponseWriter, e *v2.Error) {
	s.head(w, e.Index)
	if e.Code == v2.Unauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="okapi"`)
	}
	w.WriteHeader(e.Status())
	writeJSON(w, e)
}

// head sets the headers of an answer about keys.
func (s *v2Server) head(w http.ResponseWriter, index int64) {
	now := s.kv.replica.Status()
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Etcd-Index", strconv.FormatInt(index, 10))
	w.Header().Set("X-Raft-Index", strconv.FormatUint(now.CommitIndex, 10))
	w.Header().Set("X-Raft-Term", strconv.FormatUint(now.Term, 10))
}

// writeJSON writes a body and a line break. An error means that the client has gone.
func writeJSON(w io.Writer, body any) error { return json.NewEncoder(w).Encode(body) }
