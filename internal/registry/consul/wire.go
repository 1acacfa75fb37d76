package consul

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// The objects of responses.
type (
	wireNode struct {
		ID, Node, Address, Datacenter string
		TaggedAddresses, Meta         map[string]string
		indexes
	}
	wireService struct {
		ID, Service, Address string
		Port                 int
		Tags                 []string
		Meta                 map[string]string
		Weights              weights
		TaggedAddresses      map[string]taggedAddress `json:",omitempty"`
		EnableTagOverride    bool
		indexes
	}
	wireCheck struct {
		Node, CheckID, Name, Status, Notes, Output, ServiceID, ServiceName, Type string
		ServiceTags                                                              []string
		indexes
	}
	wireHealth struct {
		Node    wireNode
		Service wireService
		Checks  []wireCheck
	}
)

// translate returns the rows of a list. Those of a Consul client's instance stay with its entry, so a change encodes
// only what has changed. A foreign instance is on the node of its host. It is left out unless it is up, because Spring
// also calls critical ones.
func translate[Form ~[]*row](list *catalog.List, build func(*instance) Form) (rows Form) {
	rowsOfEntry := func(entry *services.Decoded, in *instance) Form {
		if in == nil || in.IsRetired() {
			return nil
		}
		in.indexes = indexes{entry.CreateRevision, entry.ModRevision}
		return build(in)
	}
	own, foreign := registry.Split(list, protocol)
	for _, entry := range own {
		rows = append(rows, services.Derive(entry, func() Form { return rowsOfEntry(entry, instanceOf(new(entry.Record()))) })...)
	}
	for _, one := range foreign {
		if one.Status == api.InstanceUp {
			on := registration{Node: one.Host, ServiceID: one.ID, Weights: weights{1, 1}}
			rows = append(rows, rowsOfEntry(one.Entry, &instance{Record: one.Record, registration: on})...)
		}
	}
	return rows
}

func (in *instance) wireNode(datacenter string) wireNode {
	return wireNode{
		Node: in.Node, Address: cmp.Or(in.NodeAddress, in.Node), Datacenter: datacenter,
		TaggedAddresses: map[string]string{}, Meta: orEmpty(in.NodeMeta), indexes: in.indexes,
	}
}

func (in *instance) wireService() wireService {
	s := wireService{
		ID: in.ServiceID, Service: in.Name, Address: in.Host, Port: in.Port, Tags: append([]string{}, in.Tags...), Meta: orEmpty(in.Metadata),
		Weights: in.Weights, TaggedAddresses: in.TaggedAddresses, EnableTagOverride: in.EnableTagOverride, indexes: in.indexes,
	}
	if in.UsesNodeAddress && in.Host == cmp.Or(in.NodeAddress, in.Node) {
		s.Address = ""
	}
	if in.Weight != in.Weights.common() {
		s.Weights.Passing = max(in.Weight/services.WeightNormal, 1)
	}
	return s
}

// wireFlat returns the node and the service as one object.
func (in *instance) wireFlat(datacenter string) registry.Object {
	n, s := in.wireNode(datacenter), in.wireService()
	return registry.Object{
		"ID": n.ID, "Node": n.Node, "Address": n.Address, "Datacenter": n.Datacenter, "TaggedAddresses": n.TaggedAddresses, "NodeMeta": n.Meta,
		"ServiceKind": "", "ServiceID": s.ID, "ServiceName": s.Service, "ServiceAddress": s.Address, "ServicePort": s.Port,
		"ServiceTags": s.Tags, "ServiceMeta": s.Meta, "ServiceWeights": s.Weights, "ServiceTaggedAddresses": s.TaggedAddresses,
		"ServiceEnableTagOverride": s.EnableTagOverride, "CreateIndex": s.CreateIndex, "ModifyIndex": s.ModifyIndex,
	}
}

// maintenancePrefix begins the ID of the check that stands for an Override.
const maintenancePrefix = "_service_maintenance:"

// shownChecks adds the checks that follow from the record. Fabio routes only to instances that have one.
func (in *instance) shownChecks() []check {
	switch {
	case !isOwn(&in.Record):
		return []check{{ID: "service:" + in.ServiceID, Name: "Registered and up", Status: probe.Passing}}
	case in.Override != "":
		return append(slices.Clip(in.Checks), check{
			ID: maintenancePrefix + in.ServiceID, Name: "Service Maintenance Mode", Status: probe.Critical, Notes: in.Reason, Type: "maintenance",
		})
	}
	return in.Checks
}

func (in *instance) wireChecks() []wireCheck {
	all, tags := []wireCheck{}, append([]string{}, in.Tags...)
	for _, k := range in.shownChecks() {
		all = append(all, wireCheck{in.Node, k.ID, k.Name, k.Status, k.Notes, k.Output, in.ServiceID, in.Name, k.Type, tags, in.indexes})
	}
	return all
}

func orEmpty(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
