package server

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/dns"
)

// dnsPortTries is how many free TCP ports are tried for port 0. The same number may be in use for UDP.
const dnsPortTries = 20

// openDNS opens a TCP and a UDP port with the same number at each address.
func (p *ports) openDNS(addresses []string) error {
	for _, address := range addresses {
		err := p.openDNSPort(address)
		for try := 1; err != nil && try < dnsPortTries && strings.HasSuffix(address, ":0"); try++ {
			err = p.openDNSPort(address)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *ports) openDNSPort(address string) error {
	l, err := Network{}.openPort("listen-dns", address)
	if err != nil {
		return err
	}
	at, _ := l.Addr().(*net.TCPAddr)
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at.AddrPort()))
	if err != nil {
		_ = l.Close() // It was never used.
		return fmt.Errorf("--listen-dns: %s cannot be opened for UDP: stop the program that uses the port, or choose another port: %w", address, err)
	}
	p.dnsTCP, p.dnsUDP = append(p.dnsTCP, l), append(p.dnsUDP, conn)
	return nil
}

// runDNS answers DNS queries until ctx ends.
func (m *member) runDNS(ctx context.Context, opened <-chan struct{}) error {
	for _, l := range m.ports.dnsTCP {
		m.log.Info("listening for DNS queries", "address", l.Addr().String(), "domain", m.cfg.DNSDomain)
	}
	return dns.New(dns.Options{
		TCP: m.ports.dnsTCP, UDP: m.ports.dnsUDP, Domain: m.cfg.DNSDomain, Serving: opened, Metrics: m.metrics,
		Source: admin.NewServiceReader(m.clusterAdmin(), m.cfg.DNSUser),
	}).Run(ctx)
}
