package listen

import (
	"fmt"
	"net"
	"strings"
)

// dnsPortTries is how many free TCP ports are tried for port 0. The same number may be in use for UDP.
const dnsPortTries = 20

// openDNS opens a TCP and a UDP port with the same number at each address.
func (p *Ports) openDNS(addresses []string) error {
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

func (p *Ports) openDNSPort(address string) error {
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
