package server

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/consul"
	"github.com/okapi-kv/okapi/internal/registry/eureka"
	"github.com/okapi-kv/okapi/internal/registry/nacos"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// runRegistries starts the servers for clients of Nacos, Consul and Eureka. They share the logins and the HTTP limits
// of the etcd server.
func (m *member) runRegistries(ctx context.Context, servers *group, shared etcd.Options) {
	o := registry.Options{
		Member: m.adminOptions(), Serving: m.listing, NewWebServer: shared.NewWebServer, IsDiskFull: func() bool { return m.replica.Status().DiskFull },
		Budget: m.budget, ConnectionsMax: shared.MaxConnections, Metrics: m.metrics, Log: m.Log,
	}
	o.Member.Authenticator = shared.Authenticator
	if port := m.Ports.NacosHTTP; port != nil {
		m.Log.Info("listening for Nacos clients", "address", port.Addr().String(), "grpc", m.Ports.NacosGRPC.Addr().String())
		server := nacos.New(nacos.Options{Options: o, HTTP: port, GRPC: m.Ports.NacosGRPC, TokenTTL: time.Duration(m.Config.AuthTokenTTL) * time.Second})
		servers.run(func() error { return server.Run(ctx) })
	}
	if port := m.Ports.Consul; port != nil {
		m.Log.Info("listening for Consul clients", "address", port.Addr().String())
		if period, revisions, _ := m.Config.AutoCompaction(); period == 0 && revisions == 0 { // The configuration is valid.
			m.Log.Warn("Consul clients never compact, so old values will fill the quota: set --auto-compaction-retention 1h, unless an etcd client compacts")
		}
		server := consul.New(consul.Options{
			Options: o, Port: port, Datacenter: m.Config.ConsulDatacenter, LacksLeases: m.lacksLeases,
			Reach: probe.Reach{Networks: m.Config.CheckNetworks(), Resolver: hostResolver(m.Config.DNSResolver), Dial: m.Network.Dial},
		})
		servers.run(func() error { return server.Run(ctx) })
	}
	if port := m.Ports.Eureka; port != nil {
		m.Log.Info("listening for Eureka clients", "address", port.Addr().String())
		server := eureka.New(port, o)
		servers.run(func() error { return server.Run(ctx) })
	}
}

func (m *member) lacksLeases() bool { return m.admit(command.Etcd, &command.LeaseGrant{}, 0) != nil }
