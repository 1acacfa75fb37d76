package cli

import (
	"context"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/interop/foreign"
)

// openForeign connects to the ZooKeeper or the etcd at the endpoints of a client: see client.Client.
func openForeign(ctx context.Context, c *client.Client, zooKeeper bool) (*client.Foreign, error) {
	o := foreign.Options{User: c.User, ZooKeeperUser: c.ZooKeeperUser, Progress: c.ShowProgress}
	for _, endpoint := range c.Addresses() {
		network, address, secure := c.Reach(endpoint)
		o.Servers = append(o.Servers, foreign.Server{Network: network, Address: address, TLS: secure})
	}
	open := foreign.OpenEtcd
	if zooKeeper {
		open = foreign.OpenZooKeeper
	}
	cluster, err := open(ctx, o)
	if err != nil || cluster == nil {
		return nil, err
	}
	return &client.Foreign{Handler: admin.NewForeign(cluster.Foreign), Close: cluster.Close, HistoryID: cluster.HistoryID}, nil
}
