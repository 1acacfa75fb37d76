package embed

import (
	"net"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
)

// WithRegistries also serves clients of Nacos, Consul and Eureka, at [Member.NacosAddr], [Member.ConsulAddr] and
// [Member.EurekaAddr]. Consul's HTTP, TCP and gRPC checks also need WithFlag("consul-check-networks", "127.0.0.0/8").
func WithRegistries() Option {
	return func(o *options) { o.hasRegistries = true }
}

// registryFlags are the flags that WithRegistries sets.
var registryFlags = [...]string{"listen-nacos", "listen-consul", "listen-eureka"}

// NacosAddr returns the address for Nacos clients. gRPC is at its port plus 1000. It is empty without [WithRegistries].
func (m *Member) NacosAddr() string { return m.link.NacosAddr() }

// ConsulAddr returns the address for Consul clients. It is empty without [WithRegistries].
func (m *Member) ConsulAddr() string { return m.link.ConsulAddr() }

// EurekaAddr returns the address for Eureka clients, whose URL is http://ADDRESS/eureka/. It is empty without
// [WithRegistries].
func (m *Member) EurekaAddr() string { return m.link.EurekaAddr() }

// NacosAddr returns the link's address for Nacos clients. It is empty without [WithRegistries].
func (l *Link) NacosAddr() string { return l.nacos }

// ConsulAddr returns the link's address for Consul clients. It is empty without [WithRegistries].
func (l *Link) ConsulAddr() string { return l.consul }

// EurekaAddr returns the link's address for Eureka clients. It is empty without [WithRegistries].
func (l *Link) EurekaAddr() string { return l.eureka }

// nacosTries is how many free ports are tried for Nacos. The port plus 1000 may be in use, or too high.
const nacosTries = 20

func (l *Link) openRegistries() (err error) {
	if l.consul, err = l.open(freePort, func(a *server.Addresses) net.Addr { return a.Consul }); err != nil {
		return err
	}
	if l.eureka, err = l.open(freePort, func(a *server.Addresses) net.Addr { return a.Eureka }); err != nil {
		return err
	}
	for range nacosTries {
		if l.nacos, err = l.open(freePort, func(a *server.Addresses) net.Addr { return a.Nacos }); err != nil {
			return err
		}
		grpc, _ := config.NacosGRPC(l.nacos) // Too high a port cannot be opened.
		if _, err = l.open(grpc, func(a *server.Addresses) net.Addr { return a.NacosGRPC }); err == nil {
			return nil
		}
		_ = l.ports[len(l.ports)-1].Close() // It was never used.
	}
	return err
}
