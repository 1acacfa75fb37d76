package server

import (
	"context"
	"net"

	"github.com/okapi-kv/okapi/internal/admin/dns"
)

// runDNS answers DNS queries until ctx ends.
func (m *member) runDNS(ctx context.Context, opened <-chan struct{}) error {
	for _, l := range m.Ports.DNSOverTCP {
		m.Log.Info("listening for DNS queries", "address", l.Addr().String(), "domain", m.Config.DNSDomain)
	}
	return dns.New(dns.Options{
		TCP: m.Ports.DNSOverTCP, UDP: m.Ports.DNSOverUDP, Domain: m.Config.DNSDomain, Serving: opened, Metrics: m.metrics,
		Source:   m.catalog.NewReader(m.Config.DNSUser),
		Resolver: &net.Resolver{PreferGo: true}, Log: m.Log,
	}).Run(ctx)
}
