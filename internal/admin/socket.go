package admin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// RunSocket serves the API at a listener until ctx ends. Only the server's own user can reach the listener. Until
// opened is closed, it only answers requests for the status, and says that the member does not serve clients yet.
func RunSocket(ctx context.Context, l net.Listener, opened <-chan struct{}, o Options) error {
	inside := newSocketMux(o)
	return runServer(ctx, l, &http.Server{ConnContext: withLocalUser, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-opened:
			inside.ServeHTTP(w, r)
		default:
			if r.URL.Path == statusPath || r.URL.RequestURI() == "/okapi/v1/"+AloneBackup {
				inside.ServeHTTP(w, r)
				return
			}
			w.WriteHeader(http.StatusServiceUnavailable)
			// An error means that the client has gone.
			_, _ = io.WriteString(w, "[-]serving failed: the members have not found each other yet")
		}
	})})
}

// runServer serves a listener until ctx ends. A panic ends the process.
func runServer(ctx context.Context, l net.Listener, s *http.Server) error {
	inside := s.Handler
	s.ReadHeaderTimeout = requestTimeout
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p != nil {
				invariant.ExitWithPanic(p)
			}
		}()
		inside.ServeHTTP(w, r)
	})
	defer context.AfterFunc(ctx, func() { _ = s.Close() })() // Serve returns the error.
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// gatewayPaths are the requests of etcd's API that okapi's commands send: about users, roles, alarms and compaction.
var gatewayPaths = [...]string{"/v3/auth/", "/v3/maintenance/", "/v3/kv/compaction"}

// newSocketMux returns the handler of the socket.
func newSocketMux(o Options) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/", New(o))
	if o.Gateway == nil {
		return mux
	}
	for _, path := range gatewayPaths {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			o.Gateway().ServeHTTP(w, r.WithContext(auth.WithCaller(r.Context(), socketCaller(r))))
		})
	}
	return mux
}
