package etcd

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// servingWait handles the time before a member serves clients. Its ports are open already. HTTP requests get the reason
// at once. Calls wait, and get the reason when their time ends.
type servingWait struct {
	listing          <-chan struct{} // see Options.Listing
	replica          Replica
	opened           <-chan struct{}
	notServingReason func() string
	// requestTimeout is the longest time that a call waits. A call with a deadline waits at most 9/10 of that.
	requestTimeout, electionTimeout time.Duration
	clock                           clock.Clock
	// ready is closed when the gRPC server may send its settings. A client sends its calls to a member that does, and
	// they would wait here although another member could serve them.
	ready chan struct{}
}

func newServingWait(o *Options) *servingWait {
	return &servingWait{
		replica: o.Replica, opened: o.Serving, notServingReason: o.NotServingReason, requestTimeout: o.RequestTimeout, electionTimeout: o.ElectionTimeout,
		listing: o.Listing,
		clock:   o.Clock, ready: make(chan struct{}),
	}
}

// isServing reports whether the member serves clients.
func (o *servingWait) isServing() bool {
	select {
	case <-o.opened:
		return true
	default:
		return false
	}
}

// leaderlessMax is the number of election timeouts without a leader after which no other member is expected to serve
// either.
const leaderlessMax = 2

// runReady closes ready when the member serves clients, or when no leader can be expected soon.
func (o *servingWait) runReady(ctx context.Context) error {
	defer close(o.ready)
	timer := o.clock.NewTimer(o.electionTimeout)
	defer timer.Stop()
	for misses := 0; misses < leaderlessMax; timer.Reset(o.electionTimeout) {
		select {
		case <-ctx.Done():
			return nil
		case <-o.opened:
			return nil
		case <-timer.C():
		}
		if misses++; o.replica.Status().LeaderID != 0 {
			misses = 0
		}
	}
	return nil
}

// await makes a call wait until the member serves clients. A client that gives up first would not get the reason. So a
// call with a deadline ends a little before it.
func (o *servingWait) await(ctx context.Context, method string) error {
	if service, _ := splitMethod(method); o.isServing() || service == healthpb.Health_ServiceDesc.ServiceName {
		return nil
	}
	limit := o.requestTimeout
	if by, limited := ctx.Deadline(); limited {
		limit = min(limit, by.Sub(o.clock.Now())*9/10)
	}
	timer := o.clock.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-o.opened:
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	case <-timer.C():
	}
	if o.replica.Status().LeaderID == 0 {
		return rpctypes.ErrGRPCNoLeader
	}
	return status.Error(codes.Unavailable, "okapi: "+o.notServingReason())
}

// statusPaths are the paths of the admin API that are needed to show the status of a member, and what it waits for.
var statusPaths = []string{"/okapi/v1/status", "/okapi/v1/findings", "/okapi/v1/caller", "/okapi/v1/login", "/okapi/v1/timeline"}

// untilServing answers HTTP requests before the member serves clients. A restart would not help, so /livez answers as
// always. So do /metrics, /version, the console and the status for operators. The gateway refuses requests itself, in
// its format.
type untilServing struct {
	*servingWait
	next http.Handler
}

// ServeHTTP implements http.Handler.
func (o untilServing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	listsServices := r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/okapi/v1/services") && wait.IsClosed(o.listing)
	if o.isServing() || listsServices || slices.Contains(statusPaths, r.URL.Path) || r.URL.RequestURI() == "/okapi/v1/snapshot?alone=true" {
		o.next.ServeHTTP(w, r)
		return
	}
	kind, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch kind {
	case "livez", "metrics", "version", "console", "v3", "v3beta":
		o.next.ServeHTTP(w, r)
	case "health":
		http.Error(w, string(toJSON(health{Health: "false", Reason: "NOT SERVING YET: " + o.notServingReason()})), http.StatusServiceUnavailable)
	default:
		http.Error(w, "[-]serving failed: "+o.notServingReason(), http.StatusServiceUnavailable)
	}
}
