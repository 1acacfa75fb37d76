package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Registry writes instances and configuration for all registry protocols. It is safe for concurrent use. Its errors
// are texts for clients, and StatusOf tells their kind.
type Registry struct{ h leaseHandlers }

// Registrant names an instance, and the caller that writes it.
type Registrant struct {
	Caller      command.Caller
	Service, ID string
	// Protocol may not change the entry of another one. It is empty for okapi's own API, which may change all.
	Protocol string
	// Began is the start of a request with several steps. Zero means now.
	Began time.Time
}

// Path returns the znode of the instance, or its key if the tree has no prefix.
func (who Registrant) Path() string {
	return services.Root + "/" + url.PathEscape(who.Service) + "/" + url.PathEscape(who.ID)
}

// RecordChange returns the next record of an instance. old is nil if there is none, and must stay as it is. It may be
// called several times. Make its errors with Refuse.
type RecordChange func(old *services.Record) (services.Record, error)

// NewRegistry returns the registry of a member.
func NewRegistry(o Options) Registry { return Registry{leaseHandlers{newHandlers(o), o.Leases}} }

// Put registers, renews or changes an instance, and returns its entry. Without a TTL, an instance keeps its lease and
// is not renewed, and a new one never expires.
func (r Registry) Put(ctx context.Context, who Registrant, ttl time.Duration, change RecordChange) (written services.Entry, _ error) {
	g := &registration{leaseHandlers: r.h, Registrant: who}
	if ttl > 0 {
		g.ttl = r.LeaseSeconds(ttl)
	}
	err := g.run(ctx, "register", func(ctx context.Context) (err error) { written, err = g.put(ctx, change); return err })
	return written, err
}

// Heartbeat is Put for a request that names no TTL. change takes it from the record.
func (r Registry) Heartbeat(ctx context.Context, who Registrant, change func(old *services.Record) (services.Record, time.Duration, error)) error {
	g := &registration{leaseHandlers: r.h, Registrant: who}
	withTTL := func(old *services.Record) (services.Record, error) {
		next, ttl, err := change(old)
		g.ttl = r.LeaseSeconds(ttl)
		return next, err
	}
	return g.run(ctx, "register", func(ctx context.Context) error { _, err := g.put(ctx, withTTL); return err })
}

// LeaseSeconds returns the TTL of a lease that lasts at least as long as ttl.
func (r Registry) LeaseSeconds(ttl time.Duration) int64 {
	return max(int64((ttl+time.Second-1)/time.Second), r.h.minLeaseTTL)
}

// Renew renews entries that Put has returned, in one round trip, and updates their values. It returns the indexes of
// those that need another Put.
func (r Registry) Renew(ctx context.Context, caller command.Caller, entries []services.Entry) (lost []int, err error) {
	var leases []int64
	r.h.data.Read(func(v state.View) {
		for i, e := range entries {
			if it, _ := state.Browse(v, &caller).Item(e.Name.Path+e.Name.Key, e.Name.Node()); it.Owner == 0 || it.Owner != e.Owner {
				lost = append(lost, i)
			} else {
				leases, entries[i].Value = append(leases, e.Owner), it.Data
			}
		}
	})
	if len(leases) > 0 {
		_, err = r.h.Leases.KeepAlive(ctx, caller, leases) // The next call finds one that has just expired.
	}
	return lost, err
}

// Remove removes an instance and its lease, if there is one whose record isMeant accepts.
func (r Registry) Remove(ctx context.Context, who Registrant, isMeant func(*services.Record) bool) error {
	g := &registration{leaseHandlers: r.h, Registrant: who}
	return g.run(ctx, "deregister", func(ctx context.Context) error { return g.remove(ctx, isMeant) })
}

// MayPut returns the error that Put would have for a lack of permissions by roles.
func (r Registry) MayPut(who Registrant) error {
	g := &registration{leaseHandlers: r.h, Registrant: who}
	g.location = g.locate(who.Path())
	var code state.Code
	r.h.data.Read(func(v state.View) { code = v.Authorize(&who.Caller, &command.Put{Key: g.key, PrevKV: true}) })
	if code == state.OK {
		return nil
	}
	g.audit(g.Caller, errors.New(state.PermissionDenied.String()), "operation", "register")
	return g.problem(command.Denied)
}

// Propose proposes a command. The error is for one without a result.
func (r Registry) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := r.h.data.Propose(ctx, caller, c)
	if err != nil {
		return result, *editWithoutResult(err)
	}
	return result, nil
}

// ProposeLeased is Propose for a command that needs a new lease. After a refusal, the lease may exist without an item.
func (r Registry) ProposeLeased(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, c command.Command) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := r.h.proposeLeased(ctx, caller, grant, c)
	if err != nil {
		return result, *editWithoutResult(err)
	}
	return result, nil
}

// Edit changes a znode, and creates its parents.
func (r Registry) Edit(ctx context.Context, caller command.Caller, item command.EditItem) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, refused := r.h.carryOut(ctx, caller, &command.Edit{Parents: command.NodePersistent, Items: []command.EditItem{item}}); refused != nil {
		return *refused
	}
	return nil
}

// IsCutOff reports whether the member has had no contact with a quorum for longer than an election takes.
func (r Registry) IsCutOff() bool { return r.h.isCutOff() }

// StatusOf returns the HTTP status for the error of a Registry or of Refuse. Any other error counts as temporary.
func StatusOf(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if p, is := errors.AsType[problemError](err); is {
		return p.status
	}
	return http.StatusServiceUnavailable
}

// MayHaveTakenEffect reports whether the error of a Registry leaves the outcome of a write unknown.
func MayHaveTakenEffect(err error) bool {
	p, is := errors.AsType[problemError](err)
	return is && p.problem.Code == api.CodeUnknownOutcome
}

// IsRegistered reports whether a znode is an instance of okapi's own registry.
func IsRegistered(it *state.Item) (is bool) {
	if strings.HasPrefix(it.Name, services.Root+"/") {
		_, is = services.ParseRecord(it.Data)
	}
	return is
}
