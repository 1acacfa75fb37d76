package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// registration is a request that registers, changes or removes an instance of okapi's own registry.
//
// # Idea
//
// The instance is an ephemeral znode with a lease of its own. It is written through its key, as an etcd client would.
// No member remembers anything, so each request may go to another member, and may be repeated.
//
// Each write compares the revision that was read, and the request begins again if that has changed. So a heartbeat
// never undoes what a sidecar has reported at the same time.
//
// The id of the lease begins with a checksum of the key. A client library may have written the entry, with a lease
// that also holds its locks. A request never renews or revokes such a lease.
//
// # While plain keys are full
//
// The NOSPACE alarm refuses all puts and new leases, although the tree has a quota of its own. So znodes are then
// written with edits. An instance that needs a new lease becomes a TTL node, which each heartbeat writes again. The
// first heartbeat after the alarm gives it a lease.
type registration struct {
	leaseHandlers
	Registrant
	ttl int64 // in seconds; 0 if the request does not renew

	// location is that of the entry.
	location
	// keysFull says that the NOSPACE alarm is on, and that edits can write the entry all the same.
	keysFull bool
	// hasWaited says that awaitNotice has run.
	hasWaited bool
	// retired is the record that this request has marked as down, or nil.
	retired *services.Record
	// isAbandoned says that this attempt began without its client, after abandonGrace. It may read what the client has
	// written since, so it must not write. It still renews and revokes leases.
	isAbandoned bool
}

// abandonGrace is how long a request may begin attempts without its client. A service that exits may not wait for the
// answer to its deregistration.
const abandonGrace = 500 * time.Millisecond

// leaseRandomBits is how many of the last bits of a lease's id are random.
const leaseRandomBits = 31

// errEntryChanged says that the entry is not as it was read.
var errEntryChanged = errors.New("the entry has changed")

// errNotRegistered is for a change without a TTL of an instance that does not exist.
var errNotRegistered = errors.New("not registered")

// run repeats an attempt until the entry has not changed in between. Its error is a problemError.
func (g *registration) run(ctx context.Context, operation string, attempt func(context.Context) error) error {
	call, began := ctx, cmp.Or(g.Began, time.Now())
	// A client that goes away must not interrupt a command: with an unknown outcome, a lease would be left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	err := g.data.ReadIndex(ctx)
	if err != nil {
		return problemError{http.StatusServiceUnavailable, notCurrent(err)}
	}
	g.location = g.locate(g.Path())
	g.keysFull = g.needsEdits()
	for err = errEntryChanged; errors.Is(err, errEntryChanged) && ctx.Err() == nil; {
		g.isAbandoned = call.Err() != nil && time.Since(began) > abandonGrace
		err = attempt(ctx)
	}
	if err == nil {
		return nil
	}
	p := g.problem(err)
	if errors.Is(err, command.Denied) && p.status == http.StatusForbidden { // The log has the refusals of commands.
		g.audit(g.Caller, errors.New(state.PermissionDenied.String()), "operation", operation)
	}
	return p
}

// put is one attempt to register. It returns the entry after it.
func (g *registration) put(ctx context.Context, change RecordChange) (e services.Entry, err error) {
	if !g.catalog.Roots().Contain(g.name) {
		return e, problemError{http.StatusForbidden, Problem{
			Code: api.CodePermissionDenied, Name: &g.name, Error: fmt.Sprintf("no list would show %v: add its root to --service-roots", g.name),
		}}
	}
	it, old, err := g.read()
	if err != nil {
		return e, err
	}
	record, err := change(old)
	if err != nil {
		return e, err
	}
	if old == nil && g.ttl == 0 && !g.name.Node() {
		return e, refuse("no-tree-prefix", "no list would show %v: with an empty --tree-prefix, an instance must be ephemeral", g.name)
	}
	e = services.Entry{Name: g.name, Value: record.Encode(), Owner: it.Owner, Since: api.Stamp(it.CreatedMS)}
	keepsOwner := g.ttl == 0
	if !keepsOwner {
		if keepsOwner, err = g.renew(ctx, it.Owner); err != nil {
			return e, err
		}
	}
	isChanged := old == nil || !bytes.Equal(e.Value, old.Encode())
	if !isChanged && it.TTLMS > 0 && it.TTLMS == g.ttl*1000 {
		g.isAbandoned = false // The write only renews a TTL node.
	}
	switch {
	case !keepsOwner:
		e.Owner, err = g.create(ctx, &it, e.Value)
		created, _ := g.item(g.location) // It is empty if the entry has gone already.
		e.Since = api.Stamp(created.CreatedMS)
	case isChanged:
		err = g.write(ctx, g.location, &it, e.Value)
	}
	return e, err
}

// read returns the entry and its record. The record is nil if there is no entry.
func (g *registration) read() (state.Item, *services.Record, error) {
	it, err := g.item(g.location)
	if err != nil || it.Name == "" {
		return it, nil, err
	}
	record, ok := services.ParseRecord(it.Data)
	if _, isListed := services.InstanceOf(services.Entry{Name: g.name, Value: it.Data}); !ok || !isListed {
		return it, nil, refuse("other-layout", "%v exists, and is no instance of okapi's registry: take another id", g.name)
	}
	if owner := record.Protocol(); owner != "" && g.Protocol != "" && owner != g.Protocol {
		return it, nil, refuse("other-layout", "%v was registered through the %s port: change it there, or take another id", g.name, owner)
	}
	return it, &record, nil
}

// renew renews a lease if it is the entry's own one, and reports whether the entry can keep it. A lease with another
// TTL is renewed too, because its replacement may be refused at each heartbeat.
func (g *registration) renew(ctx context.Context, id int64) (bool, error) {
	lease, own := g.ownLease(id)
	if !own {
		return false, nil
	}
	kept, err := g.Leases.KeepAlive(ctx, g.Caller, []int64{id})
	return err == nil && kept[0] && lease.TTL == g.ttl, err
}

// ownLease returns a lease, and whether a registration has granted it for this entry.
func (g *registration) ownLease(id int64) (lease state.Lease, own bool) {
	g.data.Read(func(v state.View) { lease, own = v.Lease(id) })
	return lease, own && !lease.Session && id>>leaseRandomBits == g.leasePrefix()
}

func (g *registration) leasePrefix() int64 { return int64(crc32.ChecksumIEEE([]byte(g.key))) }

// revoke ends a lease of the entry if nothing is attached to it.
func (g *registration) revoke(ctx context.Context, id int64) {
	if lease, own := g.ownLease(id); own && lease.Keys+lease.Ephemerals == 0 {
		_, _ = g.data.Propose(ctx, g.Caller, &command.LeaseRevoke{ID: id}) // After an error, the lease ends with its TTL.
	}
}

// problem returns the answer for an error of an attempt.
func (g *registration) problem(err error) problemError {
	if p, is := errors.AsType[problemError](err); is {
		return p
	}
	switch o := command.OutcomeOf(err); {
	case err == error(command.Denied):
		return problemError{http.StatusForbidden, Problem{
			Code:  api.CodePermissionDenied,
			Name:  &g.name,
			Error: fmt.Sprintf("you may not read and change %v: that needs permission on the key %s", g.name, g.key),
		}}
	case errors.Is(err, errNotRegistered):
		return problemError{http.StatusNotFound, Problem{
			Code:  "instance-not-found",
			Name:  &g.name,
			Error: fmt.Sprintf("%v is not registered: give a ttl to register it", g.name),
		}}
	case o == command.TooMany:
		return problemError{http.StatusConflict, Problem{Code: "too-many", Error: fmt.Sprintf("%v cannot be registered: %v", g.name, err)}}
	case o.MayHaveTakenEffect() || errors.Is(err, errEntryChanged):
		return problemError{http.StatusServiceUnavailable, Problem{
			Code:  api.CodeUnknownOutcome,
			Error: fmt.Sprintf("%v may or may not have been changed (%v): send the request again", g.name, err),
		}}
	}
	return *editWithoutResult(err)
}
