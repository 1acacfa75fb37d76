package etcd

import (
	"encoding/json"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// probes serves HTTP paths of the client port for load balancers, orchestrators and clients (etcd:
// server/etcdserver/api/etcdhttp).
type probes struct {
	kv      *kvServer
	admin   http.Handler // nil if not served
	console http.Handler // nil if not served
	gateway http.Handler // nil if not served
	v2      http.Handler // nil if not served
	metrics *telemetry.Metrics
	log     *slog.Logger
	// profiles turns on /debug/pprof/.
	profiles bool
}

// handler routes the paths of a client port. All others are "404 page not found".
func (p *probes) handler() *http.ServeMux {
	mux := p.healthHandler()
	handle(mux, "/version", p.serveVersion)
	debug(mux, p.profiles)
	if p.admin != nil {
		handle(mux, "/okapi/", p.admin.ServeHTTP)
	}
	if p.console != nil {
		handle(mux, consolePath, p.console.ServeHTTP)
	} else {
		handle(mux, consolePath, consoleOff)
	}
	if p.gateway != nil {
		handle(mux, "/v3/", p.gateway.ServeHTTP)
		handle(mux, "/v3beta/", p.gateway.ServeHTTP) // its name in etcd 3.3
	}
	if p.v2 != nil {
		mux.Handle("/v2/", p.v2) // its own paths are in Routes
	}
	return mux
}

// healthHandler routes the paths about the member's health. A port for probes has no others.
func (p *probes) healthHandler() *http.ServeMux {
	mux := http.NewServeMux()
	handle(mux, "/health", p.serveHealth)
	p.handleChecks(mux, "livez", p.livezChecks())
	p.handleChecks(mux, "readyz", p.readyzChecks())
	registry := p.metrics.Registry()
	handle(mux, "/metrics", promhttp.InstrumentMetricHandler(registry, promhttp.HandlerFor(registry, promhttp.HandlerOpts{})).ServeHTTP)
	return mux
}

// failStop ends the process when a handler panics, as a panic does anywhere else. net/http would only log it.
type failStop struct{ next http.Handler }

// ServeHTTP implements http.Handler.
func (f failStop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if p := recover(); p != nil {
			invariant.ExitWithPanic(p)
		}
	}()
	f.next.ServeHTTP(w, r)
}

// getOnly answers 405 to every method except GET, and reports whether the request may go on.
func getOnly(w http.ResponseWriter, r *http.Request) bool {
	if r.Method == http.MethodGet {
		return true
	}
	w.Header().Set("Allow", http.MethodGet)
	http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	return false
}

// toJSON returns the JSON of a body. Bodies are structs of strings, so there is no error.
func toJSON(body any) []byte {
	b, err := json.Marshal(body)
	invariant.Assert(err == nil, "a struct of strings has a JSON form", err)
	return b
}
