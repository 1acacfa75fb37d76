// Package admin is the HTTP API for operators and tools, under /okapi/v1/ on the port for etcd clients. It is JSON.
// okapi's commands use it.
//
// docs/api.md describes the API, and docs/routes.md lists all routes. Those for operators have these types:
//
//	GET  /okapi/v1/members          an api.Members
//	POST /okapi/v1/members          an api.MemberChanges; the answer is the api.Members after it
//	POST /okapi/v1/leader           an api.Transfer; the answer is the api.Members after it
//	GET  /okapi/v1/status           an api.Status
//	GET  /okapi/v1/follow           an api.Following
//	POST /okapi/v1/follow           an api.FollowChange; the answer is the api.Following after it
//	GET  /okapi/v1/snapshot         a Backup
//
// If etcd's authentication is on, a client sends its name and password as HTTP basic authentication, or a token of
// etcd's API as a bearer token. Requests about znodes and keys need the same rights as in the protocols of ZooKeeper
// and etcd. Requests about the whole cluster need the role root. The role okapi-monitor may see its health.
//
// Every error is a Problem, with a status that says whether the request or the cluster caused it. Ids are hexadecimal,
// as in etcdctl.
//
// # Idea
//
// Members do the work, and clients only show it. So the command line and the console give the same answers. A member,
// a backup and a Foreign server all answer this one API.
//
// # Invariants
//
//   - Each request has a row in requests.go, with its permissions and its limits. Without one, it is not served.
//   - The state decides what a caller may read and change, as for the other two protocols.
//   - A change of data is a command. Nothing here writes to the state.
//
// # Why not simpler
//
// The commands could be ordinary clients of the two protocols. But neither has the history of znodes, and a search
// would send all data over the network.
package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Cluster is the member that serves the API.
type Cluster interface {
	// Describe returns the members of the cluster, as this member knows them.
	Describe() api.Members
	// MayManage reports whether a caller may use the requests about the whole cluster.
	MayManage(caller command.Caller) state.Code
	// ChangeMembers makes changes for a caller and returns the result. A member to add whose id is 0 gets a random one.
	// The error says why the outcome is unknown, or is the error of ctx.
	ChangeMembers(ctx context.Context, caller command.Caller, changes []command.MemberChange) (state.Result, error)
	// MoveLeader makes another voter the leader, if this member is the leader. It returns when the other one leads, or
	// with the error of ctx.
	MoveLeader(ctx context.Context, to uint64) error
	// Save makes a backup of everything for a caller. The error is ErrCopy if the caller may not have it. Any other
	// error is a text for people.
	Save(ctx context.Context, caller command.Caller) (*Backup, error)
}

// Problem is an error of the API.
type Problem = api.Problem

const (
	// requestTimeout limits one change. A joint change needs a few round trips, and a leadership transfer needs an
	// election.
	requestTimeout = 10 * time.Second
	// bodyBytesMax limits the body of a request.
	bodyBytesMax = 1 << 20
)

// handlers serve the requests.
type handlers struct {
	requests      map[string]auth.Request
	cluster       Cluster
	follower      Follower
	data          Data
	historyID     string
	clusterName   string
	past          Past
	excerpts      Excerpts
	authenticator *auth.Authenticator
	digests       auth.Digests
	implied       func(command.Identity) []command.Identity
	open          bool
	peers         *Peers // nil if requests are not forwarded
	servesPeers   bool
	audit         func(caller command.Caller, err error, fields ...string)
	backupTurn    chan struct{} // holds one token while a backup is being written

	catalog        *catalog.Catalog
	sinceConfirmed func() time.Duration
	staleAfter     time.Duration
	minLeaseTTL    int64

	editBytesMax int64
	// draining is closed when answers without an end, such as watches, must end.
	draining <-chan struct{}
}

// Options are what New needs.
type Options struct {
	Cluster Cluster
	Data    Data
	// HistoryID is the api.HistoryID of Data.
	HistoryID string
	// ClusterName is the name of the cluster for people. It may be empty.
	ClusterName string
	// Past has older states than Data. It may be nil.
	Past Past
	// Excerpts may be nil.
	Excerpts Excerpts
	// Authenticator identifies the caller.
	Authenticator *auth.Authenticator
	// Digests check the passwords of callers for the access lists of znodes.
	Digests auth.Digests
	// Implied returns the identities that a ZooKeeper client gets together with another one, such as that of the super
	// user. A digest is a name without a hash. It may be nil.
	Implied func(command.Identity) []command.Identity
	// RequestBytesMax is the largest request of a client, and so the size of the largest edit. 0 stands for etcd's
	// default.
	RequestBytesMax int64
	// Open lets every caller see and do everything, without a login. It is for a caller that can read the files anyway.
	// Then there is no Authenticator.
	Open bool
	// Gateway returns the handler of etcd's API in its JSON form, for the socket. Its requests have their caller from
	// auth.WithCaller. It may be nil.
	Gateway func() http.Handler
	// Draining is closed when the server begins to shut down. With nil, answers end only with their connections.
	Draining <-chan struct{}
	// Status returns the status of the member. It is called for each request. It is nil if there is no member.
	Status func() api.Status
	// Traffic records the requests of the member's clients. It must be set if Status is.
	Traffic *telemetry.Traffic
	// Rates returns the load of the member in the last hour. It is nil if there is no member.
	Rates func() api.Rates
	// Timeline has the events of the cluster, and Peers reaches the other members. They are nil if there is no member.
	Timeline *timeline.Timeline
	Peers    *Peers
	// Follower follows a ZooKeeper. It is nil if there is no member.
	Follower Follower
	// Leases has data about sessions and leases that are not in the state.
	Leases Leases
	// MinLeaseTTL is the shortest TTL of a lease, in seconds.
	MinLeaseTTL int64
	// Catalog has the services of Data. It may be nil if Data does not change.
	Catalog *catalog.Catalog
	// SinceConfirmed returns the time since a leader with a quorum last answered this member. If it is nil, lists of
	// instances need a leader, as other lists do.
	SinceConfirmed func() time.Duration
	// ElectionTimeout says how long a change of leader may take.
	ElectionTimeout time.Duration
	// Audit records a request that did not become a command: it was refused before, or it changes the leader. fields
	// are names and values in turn, the operation first. It may be nil.
	Audit func(caller command.Caller, err error, fields ...string)
}

func newHandlers(o Options) handlers {
	d := handlers{
		requests:      Requests(),
		cluster:       o.Cluster,
		follower:      o.Follower,
		data:          o.Data,
		past:          o.Past,
		excerpts:      o.Excerpts,
		authenticator: o.Authenticator,
		digests:       o.Digests,
		implied:       o.Implied,
		open:          o.Open,
		peers:         o.Peers,
		draining:      o.Draining,
		backupTurn:    make(chan struct{}, 1),
	}
	if d.audit = o.Audit; d.audit == nil {
		d.audit = func(command.Caller, error, ...string) {}
	}
	d.catalog, d.sinceConfirmed, d.minLeaseTTL = o.Catalog, o.SinceConfirmed, o.MinLeaseTTL
	if d.catalog == nil {
		d.catalog = catalog.New(catalog.Options{Store: o.Data})
	}
	d.historyID, d.clusterName = o.HistoryID, o.ClusterName
	d.staleAfter = StaleAfter(o.ElectionTimeout)
	d.editBytesMax = 2*cmp.Or(o.RequestBytesMax, 3<<19) + bodyBytesMax // An edit is larger as Base64 and JSON.
	return d
}

// New returns the handler of all paths under /okapi/v1/.
func New(o Options) http.Handler {
	d := newHandlers(o)
	mux, items, running := http.NewServeMux(), itemHandlers{d}, new(runningJobs)
	d.handle(mux, "GET caller", d.caller)
	d.handle(mux, "POST login", d.login)
	d.handle(mux, "GET rights", d.rights)
	d.handle(mux, "GET item", items.item)
	d.handle(mux, "GET items", items.items)
	d.handle(mux, "GET usage", items.usage)
	d.handle(mux, "GET diff", d.diff)
	d.handle(mux, "POST restore", d.job(job.Restore, running))
	d.handle(mux, "POST remove", d.job(job.Remove, running))
	d.handle(mux, "POST copy", d.job(job.Copy, running))
	d.handle(mux, "POST move", d.job(job.Move, running))
	d.handle(mux, "POST stop", running.stop)
	d.handle(mux, "GET watch", d.watch)
	d.handle(mux, "GET grep", items.grep)
	d.handle(mux, "GET search", items.search)
	d.handle(mux, "GET log", d.log)
	d.handle(mux, "POST edit", d.edit)
	d.handle(mux, "POST forget", d.forget)
	d.handle(mux, "POST members", d.change)
	d.handle(mux, "POST findings", findingsOf(false))
	d.handle(mux, "GET snapshot", d.backup)
	d.serveCluster(mux, o)
	leaseHandlers{d, o.Leases}.serve(mux)
	return mux
}

// decode parses the body of a request. It returns false if it has answered the request with an error.
func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	return decodeUpTo(w, r, bodyBytesMax, into)
}

func decodeUpTo(w http.ResponseWriter, r *http.Request, most int64, into any) bool {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	if err == nil {
		err = CheckParts(text, partsMax)
	}
	if err != nil {
		answerBadRequest(w, fmt.Errorf("the request cannot be read: %w", err))
		return false
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	err = in.Decode(into)
	if err == nil {
		if _, more := in.Token(); more == nil || !errors.Is(more, io.EOF) {
			err = errors.New("there is something after the JSON value")
		}
	}
	if err != nil {
		answerBadRequest(w, fmt.Errorf("the request cannot be read: %w", err))
		return false
	}
	return true
}

// partsMax is how many parts a request may have. A part of two bytes may take a hundred times as much memory.
const partsMax = 100 * EditItemsMax

// CheckParts returns an error if a JSON text has too many values to decode.
func CheckParts(text []byte, most int) error {
	if parts(text) > most {
		return fmt.Errorf("it has more than %d parts: do it in several", most)
	}
	return nil
}

// parts counts the commas between the values and fields of a JSON text.
func parts(text []byte) int {
	n, _ := jsonShape(text)
	return n
}

// jsonShape returns the result of parts, and how deep the arrays and objects of a JSON text are nested.
func jsonShape(text []byte) (n, levels int) {
	inside, escaped, level := false, false, 0 // inside a string, after a backslash
	for _, b := range text {
		switch {
		case escaped:
			escaped = false
		case b == '\\':
			escaped = true
		case b == '"':
			inside = !inside
		case inside:
		case b == ',':
			n++
		case b == '[' || b == '{':
			level++
			levels = max(levels, level)
		case b == ']' || b == '}':
			level--
		}
	}
	return n, levels
}

// begin sets the deadline for writing the answer. The time begins now, however long the work took.
func begin(w http.ResponseWriter) {
	// Without a deadline in the connection, there is no limit.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(lineTime))
}

// answerBadRequest answers a request that has an error.
func answerBadRequest(w http.ResponseWriter, err error) {
	answer(w, http.StatusBadRequest, Problem{Error: err.Error(), Code: api.CodeBadRequest})
}

// answer writes an answer with a body.
func answer(w http.ResponseWriter, status int, body any) {
	begin(w)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // An error means that the client has gone.
}
