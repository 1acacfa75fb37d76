package config

import (
	"net"
	"strings"
)

// ObserverAddresses returns the two addresses of ListenZooKeeperObservers: where a ZooKeeper's servers get the data,
// and where they ask which member leads. ok is false if the value is not of the form host:port:port.
func ObserverAddresses(c *Config) (data, elections string, ok bool) {
	first, second := strings.LastIndexByte(c.ListenZooKeeperObservers, ':'), ""
	if first < 0 {
		return "", "", false
	}
	data, second = c.ListenZooKeeperObservers[:first], c.ListenZooKeeperObservers[first+1:]
	host, port, err := net.SplitHostPort(data)
	return data, net.JoinHostPort(host, second), err == nil && validPort(port) && validPort(second) && !strings.ContainsAny(host, " /")
}

// observers checks the setting for the observers of this cluster.
func (v *validator) observers() {
	c := v.config
	if c.ListenZooKeeperObservers == "" {
		return
	}
	_, _, ok := ObserverAddresses(c)
	v.problem(ok, "listen-zookeeper-observers", "%q: want an address of this machine and two ports, such as 0.0.0.0:2888:3888", c.ListenZooKeeperObservers)
	v.problem(!c.ZooKeeperLocalSessions, "listen-zookeeper-observers",
		"cannot be combined with --zookeeper-local-sessions: observers have to know all sessions")
}
