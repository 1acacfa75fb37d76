package admin

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/core/command"
)

const (
	// callerHeader has the command.Caller of a forwarded request. Only the server of RunPeers reads it.
	callerHeader = "Okapi-Caller"
	// peerLinksMax limits the requests to one member at a time. Others wait.
	peerLinksMax       = 32
	peerAnswerBytesMax = 64 << 20
)

// Peers sends requests of this API to other members, over the peer links. It is safe for concurrent use.
type Peers struct{ links *http.Transport }

// NewPeers returns Peers that use dial. Its error is health.ErrOlder for a member that has no RunPeers.
func NewPeers(dial func(ctx context.Context, member api.ID) (net.Conn, error)) *Peers {
	return &Peers{&http.Transport{
		MaxConnsPerHost:    peerLinksMax,
		IdleConnTimeout:    5 * time.Minute,
		DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			var member api.ID
			if err := member.UnmarshalText([]byte(strings.TrimSuffix(address, ":80"))); err != nil {
				return nil, err
			}
			conn, err := dial(ctx, member)
			if err != nil {
				return nil, notSentError{err}
			}
			return conn, nil
		},
	}}
}

// notSentError says that a request has not left this member.
type notSentError struct{ error }

// Close closes the idle links.
func (p *Peers) Close() { p.links.CloseIdleConnections() }

// peerRequest is a request to another member. path is the part behind /okapi/v1/, with the query.
type peerRequest struct {
	method, path string
	caller       command.Caller
	body         []byte
}

// send sends a request. It passes on the caller and not its password, because the peer link may have no TLS.
func (p *Peers) send(ctx context.Context, to api.ID, r peerRequest) (*response, error) {
	request, err := http.NewRequestWithContext(ctx, r.method, "http://"+to.String()+"/okapi/v1/"+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	caller, _ := json.Marshal(r.caller) // It has only texts and numbers.
	request.Header.Set(callerHeader, base64.StdEncoding.EncodeToString(caller))
	got, err := p.links.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer got.Body.Close()
	out := &response{status: got.StatusCode, header: got.Header}
	_, err = out.ReadFrom(http.MaxBytesReader(nil, got.Body, peerAnswerBytesMax))
	return out, err
}

// response is a whole answer in memory. It implements http.ResponseWriter.
type response struct {
	bytes.Buffer
	status int
	header http.Header
}

// Header implements http.ResponseWriter.
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) { r.status = status }

// err returns the text of the Problem in an answer, or nil if it is a success.
func (r *response) err() error {
	if r.status == http.StatusOK {
		return nil
	}
	var p Problem
	if json.Unmarshal(r.Bytes(), &p) != nil {
		return health.ErrOlder
	}
	return errors.New(p.Error)
}

// RunPeers serves the requests of other members until ctx ends. It has only those that can be forwarded. Like a
// command in the log, each has a caller that the other member has authenticated.
func RunPeers(ctx context.Context, l net.Listener, o Options) error {
	d, mux := newHandlers(o), http.NewServeMux()
	d.servesPeers, d.peers = true, nil
	d.serveCluster(mux, o)
	mux.HandleFunc("POST /okapi/v1/timeline", timelineHandlers{d, o.Timeline, o.Status}.merge)
	return runServer(ctx, l, &http.Server{Handler: mux})
}

// forwardedCaller returns the caller of a request from another member.
func forwardedCaller(r *http.Request) (caller command.Caller, err error) {
	text, err := base64.StdEncoding.DecodeString(r.Header.Get(callerHeader))
	if err == nil {
		err = json.Unmarshal(text, &caller)
	}
	return caller, err
}
