package server

import (
	"context"
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/server/listen"
)

// listenAtSocket opens a unix socket for okapi's commands in the data directory, or returns nil. Only the user of the
// server can open the socket. That user can read the data anyway, and so may do everything. For a member without a port
// for etcd clients, the socket is the only way for these commands.
func (m *member) listenAtSocket() net.Listener {
	if m.embedded.inMemory() || !m.Network.IsReal() {
		return nil
	}
	l, err := listen.OpenOwnSocket(config.Socket(&m.Config))
	if err != nil && len(m.Ports.Clients)+len(m.Ports.SecureClients) > 0 {
		m.Log.Info("okapi's commands reach this member only at its ports, and not at the socket in its data directory", "reason", err)
		return nil
	}
	if err != nil {
		m.Log.Warn("okapi's commands cannot reach this member: set OKAPI_LISTEN_CLIENT_URLS, or use a data directory with a shorter path on a local disk",
			"reason", err)
		return nil
	}
	return l
}

// runSocket serves okapi's commands at that socket until ctx ends.
func (m *member) runSocket(ctx context.Context, l net.Listener, opened <-chan struct{}) error {
	o := m.adminOptions()
	o.Open, o.Gateway = true, etcd.LocalGateway(func() etcd.Options { return m.etcd(opened) })
	return admin.RunSocket(ctx, l, opened, o)
}

// adminOptions returns the options that all servers of the HTTP API share. They do not say who may use it.
func (m *member) adminOptions() admin.Options {
	r := m.clusterAdmin()
	return admin.Options{
		HistoryID: m.historyID(),
		Cluster:   r, Data: timedData{r, m.Clock, &m.apiWrites}, Past: m.replica.Past, Excerpts: m.replica.Excerpt, Implied: m.impliedIdentities,
		Leases: clientLeases{leases{m.replica.Leases, m.replica.Store(), m.etcdForwarder, m.replica.ReadIndex}, m, r}, MinLeaseTTL: minLeaseTTL(m.Config),
		Status: m.describeMember, Traffic: &m.metrics.Traffic, Rates: m.timeline.OwnRates, Audit: m.noteAudit,
		Catalog: m.catalog, SinceConfirmed: m.sinceConfirmed, ElectionTimeout: time.Duration(m.Config.ElectionTimeoutMS) * time.Millisecond,
		Follower: followerAdmin{m}, Draining: m.draining, RequestBytesMax: m.Config.MaxRequestBytes,
		Timeline: m.timeline, Peers: m.peers, ClusterName: m.Config.ConsoleName,
	}
}

func (m *member) historyID() string { return api.HistoryID("okapi", m.Identity.ClusterID) }
