package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Conn is the TCP connection of a client.
type Conn struct {
	net.Conn
	// Admit takes a place for the connection at its first request, and reports whether it has one.
	Admit func() bool
}

// Listener returns a listener whose connections are a *Conn.
func (s *Server) Listener(l net.Listener) net.Listener { return listener{l, s} }

type listener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	for {
		raw, err := ports.Accept(context.Background(), l.Listener, clock.Real{}, nil)
		if err != nil {
			return nil, err
		}
		if wait.IsClosed(l.server.Serving) {
			conn := l.server.places.Accept(raw)
			return &Conn{conn, sync.OnceValue(conn.Admit)}, nil
		}
		_ = raw.Close() // The client tries another member.
	}
}

// Handler serves an HTTP request, and returns the name of its route. It sends the response, unless it returns an error.
type Handler func(http.ResponseWriter, *http.Request) (name string, _ error)

// drainTime is how long clients have to move when the member stops.
const drainTime = time.Second

// RunHTTP serves a port until ctx ends or it fails. Then it waits briefly for the clients of all listeners to leave.
func (s *Server) RunHTTP(ctx context.Context, l net.Listener, serve Handler) error {
	web, ended := s.newWebServer(serve), make(chan error, 1)
	go func() { ended <- web.Serve(s.Listener(l)) }()
	select {
	case err := <-ended:
		return errors.Join(fmt.Errorf("serve --listen-%s at %s: %w", s.protocol, l.Addr(), err), web.Close())
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	// These errors only say that clients are left, and they are cut off next.
	_ = errors.Join(web.Shutdown(drain), wait.Until(drain, func() bool { return s.places.Clients() == 0 }), web.Close(), <-ended)
	return nil
}

type connKey struct{}

func (s *Server) newWebServer(serve Handler) *http.Server {
	web := s.NewWebServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, err := UnknownRequest, ErrTooManyClients
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		conn, _ := r.Context().Value(connKey{}).(*Conn)
		if !conn.Admit() || s.Registry.IsCutOff() { // A load balancer can then choose another member.
			w.Header().Set("Connection", "close")
		}
		if conn.Admit() {
			err = admin.BufferShortBody(r)
		}
		if err == nil {
			name, err = serve(w, r)
		}
		if s.Count(name, err); err != nil {
			w.Header().Set("Content-Type", cmp.Or(w.Header().Get("Content-Type"), "text/plain; charset=utf-8"))
			w.WriteHeader(admin.StatusOf(err))
			_, _ = io.WriteString(w, err.Error()) // An error means that the client has gone.
		}
	}))
	contextOf := web.ConnContext
	web.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(contextOf(ctx, conn), connKey{}, conn)
	}
	return web
}

// responseTime is how long a response may take after a wait.
const responseTime = 20 * time.Second

// AllowWait extends the deadlines of a request that may wait until end.
func AllowWait(w http.ResponseWriter, end time.Time) error {
	deadlines := http.NewResponseController(w)
	return cmp.Or(deadlines.SetReadDeadline(end.Add(responseTime)), deadlines.SetWriteDeadline(end.Add(responseTime)))
}

// ReadBody returns the body of a request. OpenTofu looks for "too large" in the error.
func ReadBody(w http.ResponseWriter, r *http.Request, bytesMax int64) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, bytesMax))
	if _, is := errors.AsType[*http.MaxBytesError](err); is {
		return nil, Refuse(http.StatusRequestEntityTooLarge, "the request is too large: want at most %d bytes", bytesMax)
	}
	if err != nil {
		return nil, Invalid("the request cannot be read: %.200v", err)
	}
	return body, nil
}

// ParseQuery is url.ParseQuery, but takes a semicolon as a part of its value.
func ParseQuery(text string) (url.Values, error) {
	return url.ParseQuery(strings.ReplaceAll(text, ";", "%3B"))
}
