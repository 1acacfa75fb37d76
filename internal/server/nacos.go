package server

import (
	"time"

	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/nacos"
)

// newNacos returns the server for Nacos clients. It shares the logins and the HTTP limits of the etcd server.
func (m *member) newNacos(shared etcd.Options) *nacos.Server {
	m.Log.Info("listening for Nacos clients", "address", m.Ports.NacosHTTP.Addr().String(), "grpc", m.Ports.NacosGRPC.Addr().String())
	o := m.adminOptions()
	o.Authenticator = shared.Authenticator
	return nacos.New(nacos.Options{
		HTTP: m.Ports.NacosHTTP, GRPC: m.Ports.NacosGRPC, Member: o, Serving: m.listing, NewWebServer: shared.NewWebServer,
		Budget: m.budget, ConnectionsMax: shared.MaxConnections, TokenTTL: time.Duration(m.Config.AuthTokenTTL) * time.Second,
		Metrics: m.metrics, Log: m.Log,
	})
}
