package listen

import (
	"fmt"
	"net"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
)

// pairTries is how many free ports are tried for port 0. The second port of the pair may be in use.
const pairTries = 20

// openPairs opens two ports for each address.
func openPairs(addresses []string, open func(address string) error) error {
	for _, address := range addresses {
		err := open(address)
		for try := 1; err != nil && try < pairTries && strings.HasSuffix(address, ":0"); try++ {
			err = open(address)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openDNS opens a TCP and a UDP port with the same number.
func (p *Ports) openDNS(address string) error {
	l, err := Network{}.OpenPort("listen-dns", address)
	if err != nil {
		return err
	}
	at, _ := l.Addr().(*net.TCPAddr)
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at.AddrPort()))
	if err != nil {
		_ = l.Close() // It was never used.
		return fmt.Errorf("--listen-dns: %s cannot be opened for UDP: stop the program that uses the port, or choose another port: %w", address, err)
	}
	p.DNSOverTCP, p.DNSOverUDP = append(p.DNSOverTCP, l), append(p.DNSOverUDP, conn)
	return nil
}

// openNacos opens the ports for HTTP and gRPC.
func (p *Ports) openNacos(n Network, address string) error {
	web, err := n.OpenPort("listen-nacos", address)
	if err != nil {
		return err
	}
	address, _ = config.NacosGRPC(web.Addr().String()) // Too high a port cannot be opened.
	grpc, err := n.OpenPort("listen-nacos", address)
	if err != nil {
		_ = web.Close() // It was never used.
		return err
	}
	p.NacosHTTP, p.NacosGRPC = joinListeners(p.NacosHTTP, web), joinListeners(p.NacosGRPC, grpc)
	return nil
}
