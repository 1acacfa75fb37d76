package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Foreign is a ZooKeeper or an etcd, which does not have this API. okapi's commands work there through NewForeign.
//
// Errors that are answers of the server are made by Refuse or Unreadable. Any other error says why there is no answer.
type Foreign struct {
	ForeignData
	ForeignServers

	History ForeignHistory // nil for none
	Backup  ForeignBackup  // nil for none
}

// ForeignData is what the clients of a Foreign read and write.
type ForeignData interface {
	// Item returns one znode or key with all that is known of it. revision is 0 for now.
	Item(ctx context.Context, name api.Name, revision int64) (state.Item, error)
	// Items calls fn for the items of a walk, in byte order, until fn returns false. The Item may be reused.
	Items(ctx context.Context, w Walk, fn func(*state.Item) bool) error
	// Owned returns the items at and below a name that end with a session or lease. within is nil for all. Items that
	// have only a name and an owner are read again if the rest is needed.
	Owned(ctx context.Context, within *api.Name) ([]state.Item, error)
	// Edit makes a change, all of it or nothing. It returns the revision after it, if there is one.
	Edit(ctx context.Context, e *command.Edit) (revision int64, err error)
	// Watch calls fn for the changes of a subtree as they are made, until fn returns false or ctx ends. With a revision
	// it begins with the changes since. ready is called when no later change will be missed.
	//
	// The Seq of a change is its number. A later Watch with the number as its revision begins after the change.
	Watch(ctx context.Context, what state.Subtree, revision int64, ready func(), fn func(*state.ItemChange) bool) error
}

// ForeignServers are the servers of a Foreign, and who is connected to them.
type ForeignServers interface {
	// Sessions returns all sessions, or those of the clients that are connected to a server. They have their Nodes
	// if the server lists these anyway.
	Sessions(ctx context.Context, server string) ([]api.Session, error)
	// Leases returns all leases, or the one with an id if that is not 0. A lease that has ended is left out.
	Leases(ctx context.Context, id int64) ([]api.Lease, error)
	// Members returns the servers. The other methods ask one of them, by the host and port of one of its ClientURLs.
	Members(ctx context.Context) (api.Members, error)
	Status(ctx context.Context, server string) (api.Status, error)
	Traffic(ctx context.Context, server string, length time.Duration) (api.Traffic, error)
}

// Want says how much a Walk reads of each item. The less, the faster.
type Want int

// Each of them includes those before it.
const (
	WantNames Want = iota
	// WantStats is all but the value and the access list. For a znode, the size is in its Stat.
	WantStats
	WantValues
	WantAll
)

// Walk says which items Foreign.Items visits, and what it reads of them.
type Walk struct {
	state.Scope

	Want Want
	// Revision is the revision that is read; 0 for now.
	Revision int64
}

type staleKey struct{}

// IsStale reports whether a request wants what a server has, without a question to the leader.
func IsStale(ctx context.Context) bool { return ctx.Value(staleKey{}) != nil }

// Refuse returns the error for a request that is refused.
func Refuse(status int, code, text string) error {
	return problemError{status, Problem{Code: code, Error: text}}
}

// PartlyDone returns the error for a change of which a part was made. why is the error that the rest has met. Its own
// code may say that nothing was changed.
func PartlyDone(text string, why error) error {
	code := "partly-done"
	if isCode(why, api.CodeUnknownOutcome) {
		code = api.CodeUnknownOutcome
	}
	return Refuse(http.StatusConflict, code, text)
}

// Unreadable returns the error for an item that cannot be read.
func Unreadable(code state.Code, name api.Name) error {
	status, p := unreadable(code, name)
	return problemError{status, p}
}

// RefuseEdit returns the error for an Edit that is refused. The Detail of r has the index of the item and the reason,
// as that of the state machine.
func RefuseEdit(r state.Result, e *command.Edit) error { return *refusedEdit(r, e) }

// RefuseQuotaOrDisk is RefuseEdit for QuotaExceeded from okapi's ZooKeeper port, where it can also mean full disks.
func RefuseQuotaOrDisk(r state.Result, e *command.Edit) error {
	refused := refusedEdit(r, e)
	refused.problem.Error += ", or okapi's disks are full: run okapi status at its client URL"
	return *refused
}

// ErrNoHistory refuses a request about the past.
var ErrNoHistory = Refuse(http.StatusNotImplemented, "no-history",
	"this server keeps no history that okapi can read: let an okapi follow it, which does not change it, and ask that one (see okapi follow --help)")

// foreignProblem returns the problem for an error of a Foreign; nil for no error.
func foreignProblem(err error) *problemError {
	if refused, is := errors.AsType[problemError](err); is {
		return &refused
	}
	if err == nil {
		return nil
	}
	return &problemError{http.StatusServiceUnavailable, Problem{Code: "no-answer", Error: err.Error()}}
}

// failForeign ends the answer with an error of a Foreign. It returns false if there is none.
func (l *lines) failForeign(err error) bool {
	refused := foreignProblem(err)
	if refused != nil {
		l.fail(refused.status, refused.problem)
	}
	return refused != nil
}

// foreignItems implements itemReader.
type foreignItems struct{ Foreign }

func (foreignItems) caughtUp(http.ResponseWriter, *http.Request) bool { return true }

func (f foreignItems) one(ctx context.Context, q *query, _ *command.Caller) (state.Item, *problemError) {
	revision, err := f.revisionOf(q.moment)
	if err != nil {
		return state.Item{}, foreignProblem(err)
	}
	it, err := f.Item(ctx, q.name, revision)
	refused := foreignProblem(err)
	if isCode(err, "key-not-found") {
		_ = f.Items(ctx, Walk{Scope: state.Scope{Below: q.text}, Revision: revision}, func(*state.Item) bool { // It is only a hint.
			refused.problem.Error += keysBelow(q.name)
			return false
		})
	}
	return it, refused
}

func (f foreignItems) each(ctx context.Context, q *query, _ *command.Caller, fn func(it *state.Item) bool) *problemError {
	revision, err := f.revisionOf(q.moment)
	if err == nil {
		err = f.Items(ctx, Walk{Scope: q.scope, Want: q.want, Revision: revision}, fn)
	}
	return foreignProblem(err)
}
