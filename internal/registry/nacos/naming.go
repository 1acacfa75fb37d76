package nacos

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
)

// The values of parameters.Type.
const (
	typeRegister   = "registerInstance"
	typeDeregister = "deregisterInstance"
	typeBatch      = "batchRegisterInstance"
)

const (
	// beatTTL is how long an instance of the HTTP API lives without a beat.
	beatTTL = 15 * time.Second
	// pollMS is how often clients of the HTTP API ask for a list. They get no UDP push.
	pollMS = 10_000
)

// changeInstances replaces what the session has registered for a service, as Nacos does.
func (c *call) changeInstances(ctx context.Context) (object, error) {
	var wanted []instance
	switch c.Type {
	case typeRegister:
		wanted = []instance{c.Instance}
	case typeBatch:
		if wanted = c.Instances; wanted == nil {
			return nil, registry.Invalid("a batch needs the list instances")
		}
	case typeDeregister:
		if c.session.held.mayAwaitTakeover(c.inCatalog()) {
			return object{"type": c.Type}, cmp.Or(c.session.held.replace(ctx, c.caller, c.inCatalog(), nil), c.deregisterMoved(ctx))
		}
	default:
		return nil, unsupported("the type " + c.Type)
	}
	var records []services.Record
	for _, in := range wanted {
		in.Ephemeral = true
		r, err := in.record(c.serviceName, c.session.id)
		if err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	return object{"type": c.Type}, c.session.held.replace(ctx, c.caller, c.inCatalog(), records)
}

// deregisterMoved removes an instance that the client has registered in its previous session.
func (c *call) deregisterMoved(ctx context.Context) error {
	who, err := c.registrant()
	if err != nil {
		return err
	}
	return c.Registry.Remove(ctx, who, func(r *services.Record) bool { return connectionOf(r) != "" })
}

func (c *call) changePersistent(ctx context.Context) (object, error) {
	switch c.Instance.Ephemeral = false; c.Type {
	case typeRegister:
		return object{"type": c.Type}, c.register(ctx)
	case typeDeregister:
		return object{"type": c.Type}, c.deregister(ctx)
	}
	return nil, unsupported("the type " + c.Type)
}

// register registers an instance that belongs to no session.
func (c *call) register(ctx context.Context) error {
	record, err := c.Instance.record(c.serviceName, "")
	switch {
	case err != nil:
		return err
	case c.Instance.Ephemeral:
		return c.put(ctx, beatTTL, replaceWith(record))
	}
	return c.put(ctx, 0, replaceWith(record))
}

func (c *call) put(ctx context.Context, ttl time.Duration, change admin.RecordChange) error {
	who, err := c.registrant()
	if err == nil {
		_, err = c.Registry.Put(ctx, who, ttl, change)
	}
	return err
}

// deregister removes an instance that belongs to no session.
func (c *call) deregister(ctx context.Context) error {
	who, err := c.registrant()
	if err != nil {
		return err
	}
	var refusal error
	err = c.Registry.Remove(ctx, who, func(r *services.Record) bool {
		if connectionOf(r) != "" {
			refusal = refuseHeld(r)
		} else if r.ServiceType == services.Permanent && c.Instance.Ephemeral {
			refusal = registry.Invalid("%s is persistent: deregister it with ephemeral=false", r.ID)
		}
		return refusal == nil
	})
	return cmp.Or(err, refusal)
}

func connectionOf(r *services.Record) string { return r.NacosFields().Connection }

func refuseHeld(r *services.Record) error {
	return registry.Invalid("%s belongs to the connection of its client: stop that, or change the instance with PUT", r.ID)
}

// registrant returns the instance that the call writes, if it can be written now.
func (c *call) registrant() (admin.Registrant, error) {
	return admin.Registrant{Caller: c.caller, Service: c.inCatalog(), ID: c.Instance.id(), Protocol: protocol, Began: c.began},
		cmp.Or(c.check(), registry.CheckName("ip", c.Instance.IP), c.RequireEntries())
}

func (c *call) subscribe(ctx context.Context) (object, error) {
	sub := subscription{c.serviceName, c.Clusters}
	if err := cmp.Or(c.check(), registry.CheckName("clusters", cmp.Or(c.Clusters, defaultCluster))); err != nil {
		return nil, err
	}
	c.Cluster = c.Clusters
	if !c.Subscribe {
		c.session.watches.remove(sub)
	} else if err := c.session.watches.add(sub, c.caller); err != nil {
		return nil, err
	}
	return c.queryService(ctx)
}

func (c *call) queryService(ctx context.Context) (object, error) {
	info, err := c.currentList(ctx)
	return object{"serviceInfo": info}, err
}

func (c *call) currentList(ctx context.Context) (object, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	c.CatchUp(ctx)
	return c.serviceInfo(subscription{c.serviceName, c.Cluster}, &c.caller, func(h *host) bool { return h.Healthy || !c.HealthyOnly })
}

// host is an encoded instance. All clients with the same permissions share it.
type host struct {
	instance
	json []byte
}

// serviceInfo returns the enabled instances of a service that keep accepts.
func (s *Server) serviceInfo(of subscription, caller *command.Caller, keep func(*host) bool) (object, error) {
	refTime := time.Now().UnixMilli() // Before the list: a change after this leads to a push with a later time.
	list, err := s.List(of.query(), caller)
	if err != nil {
		return nil, err
	}
	all := hostsOf(of.serviceName, list)
	hosts, clusters := make(registry.EncodedArray, 0, len(all)), strings.Split(of.clusters, ",")
	for i := range all {
		if all[i].Enabled && keep(all[i]) && (of.clusters == "" || slices.Contains(clusters, all[i].ClusterName)) {
			hosts = append(hosts, all[i].json)
		}
	}
	return object{
		"name": of.ServiceName, "groupName": of.group(), "clusters": of.clusters, "hosts": hosts, "lastRefTime": refTime,
		"cacheMillis": pollMS, "checksum": "", "allIPs": false, "reachProtectionThreshold": false, "valid": true,
	}, nil
}

// hostsOf translates a list. The host of a Nacos client stays with its entry, so it is encoded only once.
func hostsOf(of serviceName, list *catalog.List) []*host {
	return services.Derive(list, func() (all []*host) {
		for listed, entry := range list.All() {
			if entry.Protocol() == protocol {
				all = append(all, services.Derive(entry, func() *host { return newHost(of, new(entry.Record())) }))
			} else if r := entry.AsRecord(listed); r.Port != 0 {
				all = append(all, newHost(of, &r))
			}
		}
		return all
	})
}

func newHost(of serviceName, r *services.Record) *host {
	in := instanceOf(r)
	in.nameAfter(of)
	encoded := registry.AppendJSON(nil, in)
	in.Metadata = nil // The JSON has them.
	return &host{in, encoded}
}

func (c *call) listServices(ctx context.Context) (object, error) {
	if c.Selector != "" {
		return nil, unsupported("a selector")
	}
	if c.PageSize < 1 {
		return nil, registry.Invalid("pageSize: want a positive number")
	}
	c.CatchUp(ctx)
	all, code := c.Member.Catalog.Overview(&c.caller)
	if err := registry.ListError(code); err != nil {
		return nil, err
	}
	names, prefix := []string{}, c.prefix()
	for _, name := range namesOf(all) {
		if name, is := strings.CutPrefix(name, prefix); is && !strings.Contains(name, separator) {
			names = append(names, name)
		}
	}
	size := min(c.PageSize, len(names))
	rest := names[min(min(max(c.PageNo, 1)-1, len(names))*size, len(names)):]
	return object{"count": len(names), "serviceNames": rest[:min(size, len(rest))]}, nil
}

// serviceNames are sorted, and spelled as they were registered.
type serviceNames []string

func namesOf(all *catalog.Overview) serviceNames {
	return services.Derive(all, func() serviceNames {
		names := map[string]bool{}
		for _, list := range all.Lists {
			for _, entry := range list.All() {
				if !entry.IsStray() {
					names[entry.Names()[0]] = true
				}
			}
		}
		return slices.Sorted(maps.Keys(names))
	})
}
