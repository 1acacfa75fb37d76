package config

import (
	"math"
	"net"
	"net/netip"
	"regexp"
	"strconv"
)

const groupRegistries = "Nacos, Consul and Eureka"

func (c *Config) registryRows() []row {
	return []row{
		{"listen-nacos", groupRegistries, "Addresses to listen on for Nacos clients, without TLS. Each also opens its port plus 1000, for gRPC.",
			"none", list{&c.ListenNacos, "addresses"}},
		{"listen-consul", groupRegistries, "Addresses to listen on for Consul clients, without TLS. With it, --listen-dns also serves the domain consul.",
			"none", list{&c.ListenConsul, "addresses"}},
		{"consul-datacenter", groupRegistries, "Name of the datacenter for Consul clients.", "", text{&c.ConsulDatacenter}},
		{"consul-check-networks", groupRegistries, "Networks that the HTTP, TCP and gRPC checks of any Consul client may reach, such as 10.1.0.0/16. " +
			"Loopback and link-local addresses need a network of their own, such as 127.0.0.0/8. Set it equally on all members.",
			"only the caller's own address", list{&c.ConsulCheckNetworks, "addresses"}},
		{"listen-eureka", groupRegistries, "Addresses to listen on for Eureka clients, without TLS.", "none", list{&c.ListenEureka, "addresses"}},
	}
}

// CheckNetworks returns the ConsulCheckNetworks of a Config that was validated.
func (c *Config) CheckNetworks() []netip.Prefix { return networks(c.ConsulCheckNetworks) }

// nacosPortOffset is what clients of Nacos add to the configured port for gRPC.
const nacosPortOffset = 1000

// NacosGRPC returns the address for gRPC that belongs to an address of ListenNacos. It returns false if there is none.
func NacosGRPC(address string) (string, bool) {
	host, text, _ := net.SplitHostPort(address) // After an error, text is no number.
	port, err := strconv.Atoi(text)
	return net.JoinHostPort(host, strconv.Itoa(port+nacosPortOffset)), err == nil && port > 0 && port+nacosPortOffset <= math.MaxUint16
}

var datacenterName = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)

// registries checks the settings for clients of Nacos, Consul and Eureka.
func (v *validator) registries() {
	v.addresses("listen-consul", "8500", v.config.ListenConsul)
	v.addresses("listen-eureka", "8761", v.config.ListenEureka)
	v.networks("consul-check-networks", v.config.ConsulCheckNetworks)
	v.problem(datacenterName.MatchString(v.config.ConsulDatacenter), "consul-datacenter",
		"%q: want 1 to 63 lowercase letters, digits, - and _, such as dc1", v.config.ConsulDatacenter)
	v.addresses("listen-nacos", "8848", v.config.ListenNacos)
	for _, address := range v.config.ListenNacos {
		if grpc, ok := NacosGRPC(address); ok {
			v.listener("listen-nacos", grpc)
		} else if _, port, _ := net.SplitHostPort(address); validPort(port) {
			v.problem(port == "0", "listen-nacos", "%q: want a port up to %d, because gRPC needs the port plus %d",
				address, math.MaxUint16-nacosPortOffset, nacosPortOffset)
		}
	}
}
