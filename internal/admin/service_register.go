package admin

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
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
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// instanceRequest is a request of the HTTP API that registers or changes an instance.
type instanceRequest struct {
	Registrant
	callerIP string
	change   api.Registration
	ttl      time.Duration // 0 if the request does not renew
}

const (
	// The limits of the TTL of an instance.
	instanceTTLMin = 2 * time.Second
	instanceTTLMax = 24 * time.Hour
	// registrationBytesMax limits the body of a registration.
	registrationBytesMax = 64 << 10
)

// register registers an instance, renews it or changes it. It answers with the instance.
func (h leaseHandlers) register(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	g := newInstanceRequest(r, caller)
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
	if err := cmp.Or(g.readParameters(query), g.checkNames()); err != nil {
		answerBadRequest(w, err)
		return
	}
	written, err := Registry{h}.Put(r.Context(), g.Registrant, g.ttl, g.apply)
	if p, is := errors.AsType[problemError](err); is {
		answer(w, p.status, p.problem)
		return
	}
	instance, _ := services.InstanceOf(written) // Apply has checked the address.
	answer(w, http.StatusOK, instance)
}

// deregister removes an instance and its lease. It is no error if there is no such instance.
func (h leaseHandlers) deregister(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	g := newInstanceRequest(r, caller)
	if err := cmp.Or(BufferShortBody(r), g.checkNames()); err != nil {
		answerBadRequest(w, err)
		return
	}
	err := Registry{h}.Remove(r.Context(), g.Registrant, func(*services.Record) bool { return true })
	if p, is := errors.AsType[problemError](err); is {
		answer(w, p.status, p.problem)
		return
	}
	answer(w, http.StatusOK, struct{}{})
}

// shortBodyBytes is enough for what clients send to a route that takes no body, such as "{}".
const shortBodyBytes = 4 << 10

// BufferShortBody is for routes that may ignore the body. net/http notices that a client has gone only after its end.
func BufferShortBody(r *http.Request) error {
	if r.ContentLength == 0 || r.ContentLength > shortBodyBytes {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, shortBodyBytes+1))
	if err != nil {
		return problemError{http.StatusBadRequest, Problem{Error: "the request cannot be read: " + err.Error()}}
	}
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), r.Body), r.Body}
	return nil
}

func newInstanceRequest(r *http.Request, caller command.Caller) *instanceRequest {
	g := &instanceRequest{Registrant: Registrant{Caller: caller, Service: r.PathValue("name"), ID: r.PathValue("id")}}
	if origin := auth.Origin(r.RemoteAddr); origin != nil {
		g.callerIP = origin[0].ID
	}
	return g
}

func (g *instanceRequest) checkNames() error {
	return cmp.Or(services.CheckName(g.Service), services.CheckName(g.ID))
}

// apply is the RecordChange of the request.
func (g *instanceRequest) apply(old *services.Record) (services.Record, error) {
	if old == nil && g.ttl == 0 {
		return services.Record{}, errNotRegistered
	}
	record, err := cmp.Or(old, new(services.NewRecord(g.Service, g.ID, time.Now()))).Apply(&g.change, g.callerIP)
	if err != nil {
		return record, problemError{http.StatusBadRequest, Problem{Error: err.Error(), Code: api.CodeBadRequest}}
	}
	return record, nil
}

// readParameters adds the parameters to the fields of the body, and reads the TTL.
func (g *instanceRequest) readParameters(query string) error {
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
	g.ttl = ttl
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
