package consul

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/registry"
)

// apiVersion is the release whose API this server is compared with. Some clients choose features by it.
const apiVersion = "1.7.3"

func (c *call) getSelf(context.Context) (any, error) {
	return registry.Object{
		"Config": registry.Object{"Datacenter": c.options.Datacenter, "NodeName": c.node, "Server": false, "Version": apiVersion},
		"Member": registry.Object{"Name": c.node, "Addr": c.node},
	}, nil
}

func (c *call) getDatacenters(context.Context) (any, error) {
	return []string{c.options.Datacenter}, nil
}

// getLeader returns the empty text if there is none.
func (c *call) getLeader(context.Context) (any, error) {
	cluster := c.Member.Cluster.Describe()
	for _, m := range cluster.Members {
		if m.ID == cluster.Leader && !c.Registry.IsCutOff() {
			return peerAddress(m), nil
		}
	}
	return "", nil
}

func (c *call) getPeers(context.Context) (any, error) {
	peers := []string{}
	for _, m := range c.Member.Cluster.Describe().Members {
		peers = append(peers, peerAddress(m))
	}
	return peers, nil
}

func peerAddress(m api.Member) string {
	_, address, _ := strings.Cut(cmp.Or(m.PeerURLs...), "://")
	return cmp.Or(address, m.Name)
}

func (c *call) getAgentServices(ctx context.Context) (any, error) {
	c.CatchUp(ctx)
	byID := map[string]wireService{}
	found, err := c.find(nodeHandle(c.node))
	for _, in := range found {
		byID[in.ServiceID] = in.wireService()
	}
	return byID, err
}

func (c *call) getAgentService(ctx context.Context) (any, error) {
	if c.query.Get("hash") != "" {
		return nil, unsupported("the parameter hash")
	}
	isCurrent := c.CatchUp(ctx)
	switch found, err := c.find(serviceHandle(c.node, c.subject)); {
	case err != nil:
		return nil, err
	case found != nil:
		return found[0].wireService(), nil
	case !isCurrent:
		return nil, registry.ErrNoQuorum
	}
	return nil, registry.Refuse(http.StatusNotFound, "%s on the node %s", unknownService(c.subject), c.node)
}

func (c *call) getAgentChecks(ctx context.Context) (any, error) {
	c.CatchUp(ctx)
	byID := map[string]wireCheck{}
	found, err := c.find(nodeHandle(c.node))
	for _, in := range found {
		for _, k := range in.wireChecks() {
			byID[k.CheckID] = k
		}
	}
	return byID, err
}
