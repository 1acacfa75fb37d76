package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/etcd"
)

// tryPorts checks the ports of a new member, before it agrees with others to found a cluster. The new cluster needs
// each founder that has agreed. So a member whose port is in use must fail before it agrees.
func (m *member) tryPorts() error {
	if m.lock != nil && !m.pending {
		return nil
	}
	return m.checkPortsAndFiles()
}

// checkPortsAndFiles returns an error if a port cannot be opened, or if a TLS or JAAS file cannot be read.
// Each step that moves or replaces data calls it first, so that such a start leaves the directory as it was.
func (m *member) checkPortsAndFiles() error {
	if _, err := peerTLS(m.cfg, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	if _, err := etcdServers(&m.cfg); err != nil {
		return err
	}
	err := m.openPorts()
	m.ports.close()
	m.ports = ports{}
	return err
}

// listen opens all ports, and reads the files that they need. It runs before anything is written, so that a port in use
// stops the start without harm.
func (m *member) listen() error {
	err := m.openPorts()
	for _, busy := range m.ports.busy {
		m.log.Warn("this member runs without one of its ports for metrics", "error", m.cfg.RenameFlags(busy.Error()))
	}
	return err
}

func (m *member) openPorts() (err error) {
	if m.clientTLS, err = clientTLS(m.cfg, m.log); err != nil {
		return err
	}
	if m.zooKeeperTLS, err = zooKeeperTLS(m.cfg, m.log); err != nil {
		return err
	}
	if m.accounts, err = m.cfg.ZooKeeperJAAS().Read(); err != nil {
		return fmt.Errorf("--zookeeper-jaas-file: %w", err)
	}
	m.ports, err = m.network.openPorts(m.cfg, m.clientTLS)
	return err
}

// ports are the open listeners of a member.
type ports struct {
	clients, secureClients, probes, zooKeeper, secureZooKeeper []net.Listener
	web                                                        []net.Listener // those for etcd clients that alone serve HTTP

	dnsTCP []net.Listener
	dnsUDP []*net.UDPConn

	peer net.Listener
	// observers and elections are for the servers of a ZooKeeper that follow this cluster; nil if none can.
	observers, elections net.Listener
	// busy has the errors of ports for metrics that could not be opened. The member runs without them.
	busy []error
}

// openPorts opens all ports of the configuration, or none. Only ports for metrics may fail. secure has the TLS settings
// for etcd clients.
func (n Network) openPorts(cfg config.Config, secure *tls.Config) (p ports, err error) {
	defer func() {
		if err != nil {
			p.close()
			p = ports{}
		}
	}()
	if err := p.openClients(n, cfg.ListenClientURLs, config.WebURLs(&cfg)); err != nil {
		return p, err
	}
	for _, u := range cfg.ListenMetricsURLs {
		l, err := n.openPort("listen-metrics-urls", config.HostPort(u))
		if err != nil {
			p.busy = append(p.busy, err)
			continue
		}
		if config.IsSecure(u) {
			l = tls.NewListener(l, etcd.ProbeTLS(secure))
		}
		p.probes = append(p.probes, l)
	}
	if p.zooKeeper, err = n.openAddresses("listen-zookeeper", cfg.ListenZooKeeper); err != nil {
		return p, err
	}
	both := func(address string) bool { return slices.Contains(cfg.ListenZooKeeper, address) }
	if p.secureZooKeeper, err = n.openAddresses("listen-zookeeper-secure", slices.DeleteFunc(slices.Clone(cfg.ListenSecureZooKeeper), both)); err != nil {
		return p, err
	}
	for i, address := range cfg.ListenZooKeeper {
		if slices.Contains(cfg.ListenSecureZooKeeper, address) {
			p.secureZooKeeper = append(p.secureZooKeeper, p.zooKeeper[i])
		}
	}
	if err := p.openObservers(n, &cfg); err != nil {
		return p, err
	}
	if err := p.openDNS(cfg.ListenDNS); err != nil {
		return p, err
	}
	p.peer, err = n.openPeerPort(cfg.ListenPeerURLs)
	return p, err
}

// openPeerPort opens the ports for other members. If one fails, it returns the open ones together with the error.
func (n Network) openPeerPort(urls []string) (all net.Listener, err error) {
	for i, u := range urls {
		if slices.Contains(urls[:i], config.OtherScheme(u)) {
			continue // One port takes both.
		}
		openOne, address := n.openPort, config.HostPort(u)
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
func (p *ports) openClients(n Network, urls, web []string) error {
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
			p.web = append(p.web, l)
		}
		if config.IsSecure(u) {
			p.secureClients = append(p.secureClients, l)
		} else {
			p.clients = append(p.clients, l)
		}
	}
	return nil
}

// openAddresses opens ports. If one fails, it returns the open ones together with the error.
func (n Network) openAddresses(flag string, addresses []string) (open []net.Listener, err error) {
	for _, a := range addresses {
		l, err := n.openPort(flag, a)
		if err != nil {
			return open, err
		}
		open = append(open, l)
	}
	return open, nil
}

// openSocket listens at a unix socket. It removes the file that a killed process has left there.
func openSocket(path string) (net.Listener, error) {
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close() // The connection has only shown that the socket is in use.
		return nil, fmt.Errorf("%s is in use: stop the program that listens there, or choose another socket", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be opened: name a file in a folder where this user can write: %w", path, err)
	}
	return l, nil
}

func openClientSocket(path string) (net.Listener, error) {
	return openSocketOf("listen-client-urls", path)
}

func openSocketOf(flag, path string) (net.Listener, error) {
	l, err := openSocket(path)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return l, nil
}

func (n Network) openClientPort(address string) (net.Listener, error) {
	return n.openPort("listen-client-urls", address)
}

func (n Network) openPort(flag, address string) (net.Listener, error) {
	l, err := n.listen(address)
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

// close closes all ports. The running parts may have closed theirs already.
func (p *ports) close() {
	for _, l := range slices.Concat([]net.Listener{p.peer, p.observers, p.elections}, p.clients, p.secureClients, p.probes, p.zooKeeper, p.secureZooKeeper, p.dnsTCP) {
		if l != nil {
			_ = l.Close()
		}
	}
	for _, conn := range p.dnsUDP {
		_ = conn.Close()
	}
}

// joinListeners returns one listener for two. a may be nil.
func joinListeners(a, b net.Listener) net.Listener {
	if a == nil {
		return b
	}
	j := &joined{Listener: a, other: b, accepted: make(chan accepted), closed: make(chan struct{})}
	j.serveBoth()
	return j
}

// serveBoth accepts from both until Close.
func (j *joined) serveBoth() {
	go j.serve(j.Listener)
	go j.serve(j.other)
}

// joined accepts from two listeners.
type joined struct {
	net.Listener
	other    net.Listener
	accepted chan accepted
	closed   chan struct{}
	once     sync.Once
}

// serve accepts from l until it is closed. Other errors may pass, such as a lack of free descriptors. The caller of
// Accept decides how long to wait after them.
func (j *joined) serve(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case j.accepted <- accepted{conn, err}:
		case <-j.closed:
			if conn != nil {
				_ = conn.Close()
			}
			return
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

// Accept implements net.Listener.
func (j *joined) Accept() (net.Conn, error) {
	select {
	case a := <-j.accepted:
		return a.conn, a.err
	case <-j.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (j *joined) Close() error {
	err := net.ErrClosed
	j.once.Do(func() {
		close(j.closed)
		err = j.Listener.Close()
		if cerr := j.other.Close(); err == nil {
			err = cerr
		}
	})
	return err
}

type accepted struct {
	conn net.Conn
	err  error
}
