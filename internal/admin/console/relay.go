package console

import (
	"context"
	"crypto/subtle"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Relay serves the console on a user's own machine, and passes the requests of the page on to a cluster. It uses the
// user's credentials, so it answers only requests that have its key.
type Relay struct {
	Cluster  Cluster
	Settings Settings
	// Key is a secret. The page gets it in its address, and sends it as a bearer token.
	Key string
}

// Cluster is the cluster of a Relay.
type Cluster interface {
	// Send sends a request of the HTTP API, and returns the body of a successful answer and its content type.
	Send(ctx context.Context, r Request) (body io.ReadCloser, contentType string, refused *api.Problem)
}

// Request is a request of the page.
type Request struct {
	// Path is the part behind /okapi/v1/, with the query.
	Method, Path string
	Body         []byte
}

const (
	apiPath = "/okapi/v1/"
	// bodyBytesMax limits the body of a request. The cluster has its own, lower limit.
	bodyBytesMax = 64 << 20
)

// Handler returns the handler of all paths.
func (l Relay) Handler() http.Handler {
	l.Settings.Relay, l.Settings.HasLeader = true, true
	mux := http.NewServeMux()
	mux.Handle(Path, New(func() Settings { return l.Settings }))
	mux.Handle("GET /{$}", http.RedirectHandler(Path, http.StatusFound))
	mux.HandleFunc(apiPath, l.passOn)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLoopback(r.Host) { // A page of another site has made its own host name resolve to this machine.
			http.Error(w, "okapi: open the console at 127.0.0.1 or localhost", http.StatusMisdirectedRequest)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func isLoopback(hostHeader string) bool {
	host, _, err := net.SplitHostPort(hostHeader)
	if err != nil {
		host = hostHeader
	}
	return slices.Contains([]string{"127.0.0.1", "localhost", "::1"}, host)
}

// passOn sends a request to the cluster, and its answer to the page as it arrives.
func (l Relay) passOn(w http.ResponseWriter, r *http.Request) {
	protect(w.Header())
	w.Header().Set("Cache-Control", "no-store")
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+l.Key)) != 1 {
		answer(w, http.StatusUnauthorized, api.Problem{Code: "wrong-key", Error: "open the whole address that okapi console has printed"})
		return
	}
	sent, err := io.ReadAll(http.MaxBytesReader(w, r.Body, bodyBytesMax))
	if err != nil {
		answer(w, http.StatusBadRequest, api.Problem{Code: api.CodeBadRequest, Error: "the request cannot be read: " + err.Error()})
		return
	}
	body, contentType, refused := l.Cluster.Send(r.Context(), Request{
		Method: r.Method, Path: strings.TrimPrefix(r.URL.RequestURI(), apiPath), Body: sent,
	})
	if refused != nil {
		answer(w, http.StatusBadGateway, refused) // The page looks only at the code.
		return
	}
	defer body.Close()
	w.Header().Set("Content-Type", contentType)
	out := flushingWriter{w, http.NewResponseController(w)}
	_ = out.control.Flush() // A watch may send nothing for a long time.
	if _, err := io.Copy(out, body); err != nil {
		// An answer that ends in the normal way would look complete. This ends the connection instead.
		if conn, _, err := out.control.Hijack(); err == nil {
			conn.Close()
		}
	}
}

// flushingWriter sends what is written at once.
type flushingWriter struct {
	w       io.Writer
	control *http.ResponseController
}

// Write implements io.Writer.
func (f flushingWriter) Write(b []byte) (int, error) {
	n, err := f.w.Write(b)
	if err != nil {
		return n, err
	}
	return n, f.control.Flush()
}
