package consul

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// instance is a service on a node.
type instance struct {
	services.Record
	registration
	indexes
}

// registration is stored as services.Record.Consul.
type registration struct {
	Node, ServiceID string
	// NodeAddress is empty if the node is named after its address.
	NodeAddress string            `json:",omitempty"`
	NodeMeta    map[string]string `json:",omitempty"`
	// UsesNodeAddress says that the service was registered without an address.
	UsesNodeAddress   bool `json:",omitempty"`
	Weights           weights
	TaggedAddresses   map[string]taggedAddress `json:",omitempty"`
	EnableTagOverride bool                     `json:",omitempty"`
	Checks            []check                  `json:",omitempty"`
	// Renamings rises with each new name for the ID. Of two entries, only the higher one removes the other.
	Renamings int `json:",omitempty"`
	// Reason is that for the maintenance, which is the record's Override.
	Reason string `json:",omitempty"`
}

type (
	weights       struct{ Passing, Warning int }
	indexes       struct{ CreateIndex, ModifyIndex int64 }
	taggedAddress struct {
		Address string
		Port    int
	}
)

// common returns the weight for the record.
func (w weights) common() int { return min(w.Passing, services.WeightNormal) * services.WeightNormal }

// checkedHandle finds the entries with checks. It has no blank, so no node has this handle.
const checkedHandle = "consul-checked"

// An ID is unique only on its node.
func nodeHandle(node string) string        { return "consul " + node }
func serviceHandle(node, id string) string { return nodeHandle(node) + " s " + id }
func checkHandle(node, id string) string   { return nodeHandle(node) + " c " + id }

func isOwn(r *services.Record) bool { return r.Consul != nil }

// instanceOf decodes a record, which may be nil. It returns nil unless a client of Consul has registered it.
func instanceOf(r *services.Record) *instance {
	var in instance
	if r == nil || json.Unmarshal(r.Consul, &in.registration) != nil {
		return nil
	}
	in.Record = *r
	return &in
}

// instanceAt decodes an entry. It returns nil if the entry is not where this server would write it, such as a copy.
func (s *Server) instanceAt(entry *services.Decoded) *instance {
	r, _ := services.ParseRecord(entry.Value)
	in := instanceOf(&r)
	s.Member.Data.Read(func(v state.View) {
		if in != nil && admin.EntryName(v, in.as(itself()).Path()) != entry.Name {
			in = nil
		}
	})
	return in
}

// as names the entry for a write.
func (in *instance) as(caller command.Caller) admin.Registrant {
	return admin.Registrant{Caller: caller, Service: in.Name, ID: in.ServiceID + "@" + in.Node, Protocol: protocol}
}

// record returns what is stored. Its status and handles follow from the checks.
func (in *instance) record() services.Record {
	r := in.WithStatus(api.InstanceUp, in.Override)
	if worstOf(in.Checks) == probe.Critical {
		r = r.WithStatus(api.InstanceDown, in.Override)
	}
	r.Consul = registry.AppendJSON(nil, &in.registration)
	r.Handles = []string{nodeHandle(in.Node), serviceHandle(in.Node, in.ServiceID)}
	for _, one := range in.Checks {
		r.Handles = append(r.Handles, checkHandle(in.Node, one.ID))
	}
	if slices.ContainsFunc(in.Checks, func(one check) bool { return one.Type != "" }) {
		r.Handles = append(r.Handles, checkedHandle)
	}
	return r
}

// check returns nil if there is none with the ID.
func (in *instance) check(id string) *check {
	if i := slices.IndexFunc(in.Checks, func(one check) bool { return one.ID == id }); i >= 0 {
		return &in.Checks[i]
	}
	return nil
}

var errGone = registry.Refuse(http.StatusNotFound, "the service or check has just been deregistered")

// update changes the stored form of an instance. change may be called several times.
func (s *Server) update(ctx context.Context, who admin.Registrant, change func(*instance) error) error {
	if err := s.Registry.MayPut(who); err != nil {
		return err
	}
	_, err := s.Registry.Put(ctx, who, 0, func(old *services.Record) (services.Record, error) {
		in := instanceOf(old)
		if in == nil {
			return services.Record{}, errGone
		}
		err := change(in)
		return in.record(), err
	})
	return err
}

// find returns the instances with a handle that the caller may read, in the member's state.
func (c *call) find(handle string) (found []*instance, _ error) {
	entries, code := c.Member.Catalog.Find(handle, &c.caller)
	for _, entry := range entries {
		if in := c.instanceAt(entry); in != nil {
			found = append(found, in)
		}
	}
	return found, registry.ListError(code)
}

// updateAll changes the instances with a handle. Services may share the ID of a check. missing begins
// the error for none, and Spring looks for its text.
func (c *call) updateAll(ctx context.Context, handle, missing string, change func(*instance) error) (first error) {
	found, err := c.find(handle)
	if found == nil {
		if err := c.RequireCurrent(ctx); err != nil {
			return err
		}
		found, err = c.find(handle)
	}
	if err != nil {
		return err
	}
	if found == nil {
		return registry.Refuse(http.StatusNotFound, "%s on the node %s, which is your address, or you may not read its service", missing, c.node)
	}
	for _, in := range found {
		first = cmp.Or(first, c.update(ctx, c.registrantOf(in), change))
	}
	return first
}
