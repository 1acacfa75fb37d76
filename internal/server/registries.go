package server

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/nacos"
)

// runRegistries starts the servers for clients of Nacos, Consul and Eureka. They share the logins and the HTTP limits
// of the etcd server.
func (m *member) runRegistries(ctx context.Context, servers *group, shared etcd.Options) {
	o := registry.Options{
		Member: m.adminOptions(), Serving: m.listing, NewWebServer: shared.NewWebServer,
		Budget: m.budget, ConnectionsMax: shared.MaxConnections, Metrics: m.metrics, Log: m.Log,
	}
	o.Member.Authenticator = shared.Authenticator
	if port := m.Ports.NacosHTTP; port != nil {
		m.Log.Info("listening for Nacos clients", "address", port.Addr().String(), "grpc", m.Ports.NacosGRPC.Addr().String())
		server := nacos.New(nacos.Options{Options: o, HTTP: port, GRPC: m.Ports.NacosGRPC, TokenTTL: time.Duration(m.Config.AuthTokenTTL) * time.Second})
		servers.run(func() error { return server.Run(ctx) })
	}
}
