package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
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
	caller      command.Caller
	service, id string
	callerIP    string

	change api.Registration
	ttl    int64 // in seconds; 0 if the request does not renew

	// location is that of the entry.
	location
	// keysFull says that the NOSPACE alarm is on, and that edits can write the entry all the same.
	keysFull bool
	// spare is a lease that this request has granted, and that has no entry; 0 for none.
	spare int64
	// hasWaited says that awaitNotice has run.
	hasWaited bool
}

const (
	// The limits of the TTL of an instance.
	instanceTTLMin = 2 * time.Second
	instanceTTLMax = 24 * time.Hour
	// registrationBytesMax limits the body of a registration.
	registrationBytesMax = 64 << 10
	// leaseRandomBits is how many of the last bits of a lease's id are random.
	leaseRandomBits = 31
)

// errEntryChanged says that the entry is not as it was read.
var errEntryChanged = errors.New("the entry has changed")

// register registers an instance, renews it or changes it. It answers with the instance.
func (h leaseHandlers) register(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	g := h.newRegistration(r, caller)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, registrationBytesMax))
	if err != nil {
		answerBadRequest(w, fmt.Errorf("the request cannot be read: %w", err))
		return
	}
	query, text := r.URL.RawQuery, strings.TrimSpace(string(body))
	if name, _, isForm := strings.Cut(text, "="); isForm && !strings.ContainsAny(name, `{["`) { // as "curl -d" sends it
		query += "&" + text
	} else if r.Body = io.NopCloser(bytes.NewReader(body)); len(body) > 0 && !decode(w, r, &g.change) {
		return
	}
	if err := g.readParameters(query); err != nil {
		answerBadRequest(w, err)
		return
	}
	var written services.Entry
	if !g.run(w, r, func(ctx context.Context) (err error) { written, err = g.put(ctx); return err }) {
		return
	}
	for _, service := range services.Find([]services.Entry{written}) {
		service.Instances[0].Layout = service.Layout
		answer(w, http.StatusOK, service.Instances[0])
	}
}

// deregister removes an instance and its lease. It is no error if there is no such instance.
func (h leaseHandlers) deregister(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	if g := h.newRegistration(r, caller); g.run(w, r, g.remove) {
		answer(w, http.StatusOK, struct{}{})
	}
}

func (h leaseHandlers) newRegistration(r *http.Request, caller command.Caller) *registration {
	g := &registration{leaseHandlers: h, caller: caller, service: r.PathValue("name"), id: r.PathValue("id")}
	if origin := auth.Origin(r.RemoteAddr); origin != nil {
		g.callerIP = origin[0].ID
	}
	return g
}

// readParameters adds the parameters to the fields of the body, and reads the TTL.
func (g *registration) readParameters(query string) error {
	values, err := url.ParseQuery(query)
	if err != nil {
		return fmt.Errorf("the parameters cannot be read: %w", err)
	}
	for name := range values {
		if err := setField(&g.change, name, values.Get(name)); err != nil {
			return err
		}
	}
	if g.change.TTL == "" {
		return nil
	}
	ttl, err := time.ParseDuration(g.change.TTL)
	if err != nil || ttl < instanceTTLMin || ttl > instanceTTLMax {
		return fmt.Errorf("ttl %q: want a duration from %v to %v, such as 10s", telemetry.Short(g.change.TTL), instanceTTLMin, instanceTTLMax)
	}
	g.ttl = max(int64((ttl+time.Second-1)/time.Second), g.minLeaseTTL)
	return nil
}

func setField(c *api.Registration, name, text string) (err error) {
	switch key, isMetadata := strings.CutPrefix(name, "metadata."); {
	case isMetadata:
		if c.Metadata == nil {
			c.Metadata = map[string]string{}
		}
		c.Metadata[key] = text
	case name == "zone":
		c.Zone = &text
	case text == "": // In a script, this is mostly a variable that is not set.
		return fmt.Errorf("the parameter %q has no value", telemetry.Short(name))
	case name == "ttl":
		c.TTL = text
	case name == "address":
		c.Address = text
	case name == "status":
		c.Status = text
	case name == "port":
		c.Port, err = parseNumber(name, text)
	case name == "weight":
		c.Weight, err = parseNumber(name, text)
	default:
		return fmt.Errorf("parameter %q: want ttl, address, port, status, weight, zone or metadata.KEY", telemetry.Short(name))
	}
	return err
}

func parseNumber(name, text string) (*int, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return nil, fmt.Errorf("%s %q: want a number", name, telemetry.Short(text))
	}
	return &n, nil
}

// run repeats an attempt until the entry has not changed in between. It returns false if it has answered the request
// with an error.
func (g *registration) run(w http.ResponseWriter, r *http.Request, attempt func(context.Context) error) bool {
	for _, name := range []string{g.service, g.id} {
		if err := services.CheckName(name); err != nil {
			answerBadRequest(w, err)
			return false
		}
	}
	// A client that goes away must not stop the request between two commands: a lease would be left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), requestTimeout)
	defer cancel()
	err := g.data.ReadIndex(ctx)
	if err != nil {
		answer(w, http.StatusServiceUnavailable, notCurrent(err))
		return false
	}
	g.location = g.locate(services.Root + "/" + g.service + "/" + g.id)
	g.keysFull = g.needsEdits()
	for err = attempt(ctx); errors.Is(err, errEntryChanged) && ctx.Err() == nil; {
		err = attempt(ctx)
	}
	g.revoke(ctx, g.spare)
	if err == nil {
		return true
	}
	p := g.problem(err)
	if errors.Is(err, command.Denied) && p.status == http.StatusForbidden { // The log has the refusals of commands.
		g.noteRefusal(r, g.caller, errors.New(state.PermissionDenied.String()))
	}
	answer(w, p.status, p.problem)
	return false
}

// put is one attempt to register. It returns the entry after it.
func (g *registration) put(ctx context.Context) (e services.Entry, err error) {
	if !g.catalog.Roots().Contain(g.name) {
		return e, problemError{http.StatusForbidden, Problem{
			Code: api.CodePermissionDenied, Name: &g.name, Error: fmt.Sprintf("no list would show %v: add its root to --service-roots", g.name),
		}}
	}
	it, old, err := g.read()
	switch {
	case err != nil:
		return e, err
	case old == nil && g.ttl == 0:
		return e, problemError{http.StatusNotFound, Problem{
			Code:  "instance-not-found",
			Name:  &g.name,
			Error: fmt.Sprintf("%v is not registered: give a ttl to register it", g.name),
		}}
	case old == nil:
		old = new(services.NewRecord(g.service, g.id, time.Now()))
	}
	record, err := old.Apply(&g.change, g.callerIP)
	if err != nil {
		return e, problemError{http.StatusBadRequest, Problem{Error: err.Error(), Code: api.CodeBadRequest}}
	}
	e = services.Entry{Name: g.name, Value: record.Encode(), Owner: it.Owner, Since: api.Stamp(it.CreatedMS)}
	keepsOwner := g.ttl == 0
	if !keepsOwner {
		if keepsOwner, err = g.renew(ctx, it.Owner); err != nil {
			return e, err
		}
	}
	switch {
	case !keepsOwner:
		e.Owner, err = g.create(ctx, &it, e.Value)
		created, _ := g.item(g.location) // It is empty if the entry has gone already.
		e.Since = api.Stamp(created.CreatedMS)
	case !bytes.Equal(e.Value, old.Encode()):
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
	if !ok || len(services.Find([]services.Entry{{Name: g.name, Value: it.Data}})) == 0 {
		return it, nil, refuse("other-layout", "%v exists, and is no instance of okapi's registry: take another id", g.name)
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
	kept, err := g.Leases.KeepAlive(ctx, g.caller, []int64{id})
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
		_, _ = g.propose(ctx, &command.LeaseRevoke{ID: id}) // After an error, the lease ends with its TTL.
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
			Error: fmt.Sprintf("you may not read and change %v", g.name),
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
