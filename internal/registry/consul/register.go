package consul

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// serviceDefinition is a service as clients send it. The catalog API has the name in Service.
type serviceDefinition struct {
	ID, Name, Service, Address string
	Port                       int
	Tags                       []string
	Meta                       map[string]string
	Weights                    weights
	TaggedAddresses            map[string]taggedAddress
	EnableTagOverride          bool
	checkDefinitions
	Scope

	// These are refused.
	Kind, SocketPath string
	Connect          struct {
		Native         bool
		SidecarService *struct{}
		Sidecar        *struct{} `json:"sidecar_service"`
	}
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *serviceDefinition) UnmarshalJSON(raw []byte) error {
	type plain serviceDefinition
	return decodeFields(raw, (*plain)(d))
}

// on returns the service on a node, without checks.
func (d *serviceDefinition) on(node registration) (in *instance, err error) {
	in = &instance{registration: node}
	in.ServiceID, in.Weights = cmp.Or(d.ID, d.Name), cmp.Or(d.Weights, weights{1, 1})
	in.UsesNodeAddress, in.TaggedAddresses, in.EnableTagOverride = d.Address == "", d.TaggedAddresses, d.EnableTagOverride
	switch w := in.Weights; {
	case d.Kind != "" || d.Connect.Native || cmp.Or(d.Connect.SidecarService, d.Connect.Sidecar) != nil || d.SocketPath != "":
		return nil, unsupported("the service mesh")
	case w.Passing < 1 || w.Warning < 0 || max(w.Passing, w.Warning) > math.MaxUint16:
		return nil, registry.Invalid("Weights: want 1 to 65535 for Passing, and 0 to 65535 for Warning")
	}
	r := services.NewRecord(d.Name, in.as(itself()).ID, time.Now())
	r.Tags, r.Metadata, r.Weight = d.Tags, d.Meta, in.Weights.common()
	in.Record, err = registry.WithAddress(r, cmp.Or(d.Address, in.NodeAddress, in.Node), d.Port, d.Meta["zone"])
	return in, cmp.Or(registry.CheckName("Name", d.Name), registry.CheckName("ID", in.ServiceID), err)
}

func (c *call) registerService(ctx context.Context) (any, error) {
	var d serviceDefinition
	if err := c.decode(&d); err != nil {
		return nil, err
	}
	in, err := d.on(registration{Node: c.node})
	if err != nil {
		return nil, err
	}
	checks := d.all()
	if len(checks) > checksMax {
		return nil, errTooManyChecks
	}
	if err := c.Registry.MayPut(in.as(c.caller)); err != nil { // The keys of checks are written first, and as okapi.
		return nil, err
	}
	for i, one := range checks {
		id := "service:" + in.ServiceID
		if len(checks) > 1 {
			id += ":" + strconv.Itoa(i+1)
		}
		one.CheckID, one.Name = cmp.Or(one.CheckID, id), cmp.Or(one.Name, "Service '"+d.Name+"' check")
		if err := c.prepare(ctx, one); err != nil {
			return nil, err
		}
	}
	return nil, c.register(ctx, in, checks)
}

// register writes an instance. Then it removes the entry that has the same ID under another name, if there is one.
func (c *call) register(ctx context.Context, in *instance, checks []*checkDefinition) error {
	var others []*instance
	_, err := c.Registry.Put(ctx, c.registrantOf(in), forever, func(stored *services.Record) (services.Record, error) {
		next, old := *in, instanceOf(stored)
		found, err := c.find(serviceHandle(in.Node, in.ServiceID))
		others = slices.DeleteFunc(found, func(other *instance) bool { return other.Name == in.Name })
		if old == nil && len(others) > 0 {
			old = others[0]
		}
		if err := cmp.Or(err, c.mayChange(others)); err != nil {
			return next.Record, err
		}
		if old != nil {
			c.inherit(&next, old, checks)
			if err := c.copyKeys(ctx, &next, old); err != nil {
				return next.Record, err
			}
		}
		for _, other := range append(others, cmp.Or(old, in)) {
			in.Renamings = max(in.Renamings, other.Renamings+min(len(others), 1))
		}
		next.Renamings = in.Renamings
		err = c.addChecks(ctx, &next, checks)
		return next.record(), err
	})
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // Otherwise both names could stay.
	return c.removeAll(ctx, others, func(r *services.Record) bool {
		return cmp.Or(instanceOf(r), in).Renamings < in.Renamings &&
			slices.ContainsFunc(others, func(o *instance) bool { return o.RegisteredMS == r.RegisteredMS })
	})
}

// inherit keeps the checks of the last registration, and what an operator has set.
func (c *call) inherit(next, old *instance, defined []*checkDefinition) {
	if old.Host != next.Host && next.NodeAddress == "" {
		c.Log.Info("a Consul client has given a service another address: hosts behind one NAT or proxy need distinct IDs",
			"node", next.Node, "id", next.ServiceID, "old", old.Host, "new", next.Host)
	}
	if next.RegisteredMS, next.Override, next.Reason = old.RegisteredMS, old.Override, old.Reason; old.Weights == next.Weights {
		next.Weight = old.Weight
	}
	if next.Checks = old.Checks; c.flag("replace-existing-checks") {
		next.Checks = slices.DeleteFunc(old.Checks, func(k check) bool {
			return !slices.ContainsFunc(defined, func(d *checkDefinition) bool { return d.CheckID == k.ID })
		})
	}
}

// copyKeys gives the checks of a renamed service their keys. Each belongs to one entry.
func (c *call) copyKeys(ctx context.Context, next, old *instance) error {
	for i := 0; i < len(next.Checks) && next.Name != old.Name; i++ {
		k := &next.Checks[i]
		if stored, is := c.readKey(k.key(old.as(c.caller))); is {
			if err := c.Registry.MayPut(next.as(c.caller)); err != nil {
				return err
			}
			if err := c.keepKey(ctx, next.as(c.caller), k, stored.Probe); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *call) deregisterService(ctx context.Context) (any, error) {
	return nil, c.deregister(ctx, serviceHandle(c.node, c.subject))
}

func (c *call) deregister(ctx context.Context, handle string) error {
	if err := c.RequireCurrent(ctx); err != nil {
		return err
	}
	found, err := c.find(handle)
	if err != nil {
		return err
	}
	if found == nil {
		return c.refuseIfHidden(handle)
	}
	if err := c.mayChange(found); err != nil {
		return err
	}
	return c.removeAll(ctx, found, isOwn)
}

// mayChange comes before the first of several writes, so that a refused request changes nothing.
func (c *call) mayChange(all []*instance) error {
	for _, in := range all {
		if err := c.Registry.MayPut(in.as(c.caller)); err != nil {
			return err
		}
	}
	return nil
}

// refuseIfHidden keeps a removal from succeeding only because its caller may not read the service.
func (c *call) refuseIfHidden(handle string) error {
	all, _ := c.Member.Catalog.Find(handle, new(itself())) // During a copy, there are none.
	visible, code := c.Member.Catalog.Find(handle, &c.caller)
	if code == state.OK && len(all) > len(visible) {
		return registry.Refuse(http.StatusForbidden, "Permission denied: you may not read and change this service")
	}
	return registry.ListError(code)
}

func (c *call) removeAll(ctx context.Context, all []*instance, isMeant func(*services.Record) bool) error {
	for _, in := range all {
		if err := c.Registry.Remove(ctx, c.registrantOf(in), isMeant); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) setMaintenance(ctx context.Context) (any, error) {
	enable, err := strconv.ParseBool(c.query.Get("enable"))
	if err != nil || len(c.query.Get("reason")) > outputBytesMax {
		return nil, registry.Invalid("want enable=true or enable=false, and a reason of at most %d bytes", outputBytesMax)
	}
	return nil, c.updateAll(ctx, serviceHandle(c.node, c.subject), unknownService(c.subject), func(in *instance) error {
		if !enable {
			in.Override, in.Reason = "", ""
		} else if in.Override == "" {
			in.Override, in.Reason = api.InstanceDraining, c.query.Get("reason")
		}
		return nil
	})
}

func unknownService(id string) string { return fmt.Sprintf("Unknown service ID %.256q", id) }
