package etcd

import (
	"net"
	"net/http"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// tooManyClients is the reason that a client above the connection limit gets.
const tooManyClients = "there are too many client connections: see --max-client-connections, and the limit of open files of this process (ulimit -n)"

// overflow returns the server for a connection above the limit. HTTP clients get one that only answers health checks.
// For gRPC clients it is nil, and the connection is closed: the client takes that for an unreachable member, tries
// another one, and comes back at growing intervals.
func (f *front) overflow(conn net.Conn, target *handoff) *handoff {
	if target == f.http {
		return f.health
	}
	f.refusals.Happened(conn.RemoteAddr().String(), telemetry.TooManyClients, tooManyClients)
	return nil
}

// healthOnly answers health checks, and nothing else. It serves HTTP clients above the limit of connections, so that a
// failed probe does not restart the member.
func healthOnly(health *http.ServeMux, refusals *telemetry.Refusals) http.Handler {
	health.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		refusals.Happened(r.RemoteAddr, telemetry.TooManyClients, tooManyClients)
		http.Error(w, tooManyClients, http.StatusServiceUnavailable)
	})
	return health
}
