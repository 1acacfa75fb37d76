// Package listen opens the ports that the configuration of a member names.
package listen

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/etcd"
)

// Ports are the open listeners of a member.
type Ports struct {
	Clients, SecureClients, Probes, ZooKeeper, SecureZooKeeper []net.Listener
	Web                                                        []net.Listener // those for etcd clients that alone serve HTTP

	DNSOverTCP []net.Listener
	DNSOverUDP []*net.UDPConn

	NacosHTTP, NacosGRPC net.Listener // nil without --listen-nacos
	Consul, Eureka       net.Listener // nil without their flags

	Peer net.Listener
	// Observers and elections are for the servers of a ZooKeeper that follow this cluster; nil if none can.
	Observers, Elections net.Listener
	// Busy has the errors of ports for metrics that could not be opened. The member runs without them.
	Busy []error
}

// OpenPorts opens all ports of the configuration, or none. Only ports for metrics may fail. secure has the TLS settings
// for etcd clients.
func (n Network) OpenPorts(cfg config.Config, secure *tls.Config) (p Ports, err error) {
	defer func() {
		if err != nil {
			p.Close()
			p = Ports{}
		}
	}()
	if err := p.openClients(n, cfg.ListenClientURLs, config.WebURLs(&cfg)); err != nil {
		return p, err
	}
	for _, u := range cfg.ListenMetricsURLs {
		l, err := n.OpenPort("listen-metrics-urls", config.HostPort(u))
		if err != nil {
			p.Busy = append(p.Busy, err)
			continue
		}
		if config.IsSecure(u) {
			l = tls.NewListener(l, etcd.ProbeTLS(secure))
		}
		p.Probes = append(p.Probes, l)
	}
	if p.ZooKeeper, err = n.OpenAddresses("listen-zookeeper", cfg.ListenZooKeeper); err != nil {
		return p, err
	}
	both := func(address string) bool { return slices.Contains(cfg.ListenZooKeeper, address) }
	if p.SecureZooKeeper, err = n.OpenAddresses("listen-zookeeper-secure", slices.DeleteFunc(slices.Clone(cfg.ListenSecureZooKeeper), both)); err != nil {
		return p, err
	}
	for i, address := range cfg.ListenZooKeeper {
		if slices.Contains(cfg.ListenSecureZooKeeper, address) {
			p.SecureZooKeeper = append(p.SecureZooKeeper, p.ZooKeeper[i])
		}
	}
	if err := p.openObservers(n, &cfg); err != nil {
		return p, err
	}
	if err := p.openRegistries(n, &cfg); err != nil {
		return p, err
	}
	if err := openPairs(cfg.ListenDNS, p.openDNS); err != nil {
		return p, err
	}
	p.Peer, err = n.OpenPeerPort(&cfg)
	return p, err
}

func (p *Ports) openRegistries(n Network, cfg *config.Config) error {
	open := func(into *net.Listener, flag string, addresses []string) error {
		all, err := n.OpenAddresses(flag, addresses)
		for _, l := range all {
			*into = joinListeners(*into, l)
		}
		return err
	}
	return cmp.Or(open(&p.Consul, "listen-consul", cfg.ListenConsul), open(&p.Eureka, "listen-eureka", cfg.ListenEureka),
		openPairs(cfg.ListenNacos, func(address string) error { return p.openNacos(n, address) }))
}

// OpenPeerPort opens the ports for other members. If one fails, it returns the open ones together with the error.
// A standalone server gets a listener without a port: any local user could act as a member there.
func (n Network) OpenPeerPort(cfg *config.Config) (all net.Listener, err error) {
	if cfg.IsStandalone() {
		return newPortless(), nil
	}
	urls := cfg.ListenPeerURLs
	for i, u := range urls {
		if slices.Contains(urls[:i], config.OtherScheme(u)) {
			continue // One port takes both.
		}
		openOne, address := n.OpenPort, config.HostPort(u)
		if path, is := config.SocketPath(u); is {
			openOne, address = openSocketOf, path
		}
		l, err := openOne("listen-peer-urls", address)
		if err != nil {
			return all, err
		}
		all = joinListeners(all, l)
	}
	return all, nil
}

// openClients opens the ports of etcd clients. An http and an https URL with the same address share a port. Port 0 is a
// new port each time. web has the URLs that alone serve HTTP.
func (p *Ports) openClients(n Network, urls, web []string) error {
	open := make(map[string]net.Listener)
	for _, u := range urls {
		address, openOne := config.HostPort(u), n.openClientPort
		if path, is := config.SocketPath(u); is {
			address, openOne = path, openClientSocket
		}
		l, err := open[address], error(nil)
		if l == nil || strings.HasSuffix(address, ":0") {
			if l, err = openOne(address); err != nil {
				return err
			}
			open[address] = l
		}
		if slices.Contains(web, u) {
			p.Web = append(p.Web, l)
		}
		if config.IsSecure(u) {
			p.SecureClients = append(p.SecureClients, l)
		} else {
			p.Clients = append(p.Clients, l)
		}
	}
	return nil
}

// OpenAddresses opens ports. If one fails, it returns the open ones together with the error.
func (n Network) OpenAddresses(flag string, addresses []string) (open []net.Listener, err error) {
	for _, a := range addresses {
		l, err := n.OpenPort(flag, a)
		if err != nil {
			return open, err
		}
		open = append(open, l)
	}
	return open, nil
}

// OpenSocket listens at a unix socket. It removes the file that a killed process has left there.
func OpenSocket(path string) (*net.UnixListener, error) {
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close() // The connection has only shown that the socket is in use.
		return nil, fmt.Errorf("%s is in use: stop the program that listens there, or choose another socket", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("%s cannot be opened: name a file in a directory where this user can write: %w", path, err)
	}
	return l, nil
}

func openClientSocket(path string) (net.Listener, error) {
	return openSocketOf("listen-client-urls", path)
}

func openSocketOf(flag, path string) (net.Listener, error) {
	l, err := OpenSocket(path)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return l, nil
}

func (n Network) openClientPort(address string) (net.Listener, error) {
	return n.OpenPort("listen-client-urls", address)
}

// OpenPort is ListenTCP, with an error that names the flag and says what to do.
func (n Network) OpenPort(flag, address string) (net.Listener, error) {
	l, err := n.ListenTCP(address)
	if err != nil {
		do := "stop the program that uses the port, or choose another port"
		switch {
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			do = "this machine does not have the address: name one that it has"
		case errors.Is(err, os.ErrPermission):
			do = "this user may not open ports below 1024: choose another port, or give the service AmbientCapabilities=CAP_NET_BIND_SERVICE"
		}
		return nil, fmt.Errorf("--%s: %s cannot be opened: %s: %w", flag, address, do, err)
	}
	return l, nil
}

// Close closes all ports. The running parts may have closed theirs already.
func (p *Ports) Close() {
	for _, l := range slices.Concat([]net.Listener{p.Peer, p.Observers, p.Elections, p.NacosHTTP, p.NacosGRPC, p.Consul, p.Eureka},
		p.Clients, p.SecureClients, p.Probes, p.ZooKeeper, p.SecureZooKeeper, p.DNSOverTCP) {
		if l != nil {
			_ = l.Close()
		}
	}
	for _, conn := range p.DNSOverUDP {
		_ = conn.Close()
	}
}

// openObservers opens the ports for the servers of a ZooKeeper that follow this cluster.
func (p *Ports) openObservers(n Network, cfg *config.Config) (err error) {
	data, elections, ok := config.ObserverAddresses(cfg)
	if !ok {
		return nil // There is none: otherwise the configuration was refused.
	}
	if p.Observers, err = n.OpenPort("listen-zookeeper-observers", data); err != nil {
		return err
	}
	p.Elections, err = n.OpenPort("listen-zookeeper-observers", elections)
	return err
}
