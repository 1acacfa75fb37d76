package consul

import (
	"cmp"
	"context"
	"strings"

	"github.com/okapi-kv/okapi/internal/registry"
)

// catalogNode is in both writes of the catalog API, which can name any node.
type catalogNode struct {
	Datacenter, Node, Address string
	Scope
}

type catalogRegistration struct {
	catalogNode
	NodeMeta map[string]string
	Service  *serviceDefinition
	checkDefinitions
}

// catalogRemoval removes the whole node unless it has an ID.
type catalogRemoval struct {
	catalogNode
	ServiceID, CheckID string

	// Some clients repeat their token in one of these.
	Token        string
	WriteRequest struct{ Token string }
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *catalogRemoval) UnmarshalJSON(raw []byte) error {
	type plain catalogRemoval
	return decodeExactly(raw, (*plain)(d))
}

// registerExternal registers a service that nothing probes, and that never expires.
func (c *call) registerExternal(ctx context.Context) (any, error) {
	var d catalogRegistration
	err := c.decode(&d)
	if err := cmp.Or(err, c.checkNode(&d.catalogNode), registry.CheckName("Address", d.Address)); err != nil {
		return nil, err
	}
	if d.Service == nil {
		return nil, unsupported("a catalog registration without a Service")
	}
	d.Service.Name = d.Service.Service
	in, err := d.Service.on(registration{Node: d.Node, NodeAddress: d.Address, NodeMeta: d.NodeMeta})
	if err := cmp.Or(d.Service.requireDefault(), err); err != nil {
		return nil, err
	}
	for _, one := range d.all() {
		if one.CheckID = cmp.Or(one.CheckID, one.Name); one.ServiceID != in.ServiceID {
			return nil, unsupported("a check without the ServiceID of its registration")
		}
	}
	return true, c.register(ctx, in, d.all())
}

func (c *call) deregisterExternal(ctx context.Context) (any, error) {
	var d catalogRemoval
	switch err := cmp.Or(c.decode(&d), c.checkNode(&d.catalogNode)); {
	case err != nil:
		return nil, err
	case d.ServiceID != "":
		return true, c.deregister(ctx, serviceHandle(d.Node, d.ServiceID))
	case d.CheckID != "":
		return true, c.removeCheck(ctx, d.Node, d.CheckID)
	default:
		return true, c.deregister(ctx, nodeHandle(d.Node))
	}
}

func (c *call) checkNode(d *catalogNode) error {
	if strings.ContainsAny(d.Node, "@ ") { // They separate the parts of IDs and handles.
		return registry.Invalid("Node %.80q: want a name without @ and blanks", d.Node)
	}
	return cmp.Or(c.checkDatacenter(d.Datacenter), registry.CheckName("Node", d.Node))
}
