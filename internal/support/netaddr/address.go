package netaddr

import (
	"net"
	"strings"
)

// IsLocalHost reports whether a host means the machine that uses it, such as localhost or 0.0.0.0. Such an address is
// useless to other machines.
func IsLocalHost(host string) bool {
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && (ip.IsUnspecified() || ip.IsLoopback())
}

// ClientAddress returns the address (host:port) at which ZooKeeper clients reach a server. host is where the other
// members reach it. clients is a port or an address, as after the semicolon of a line "server.N". If that address
// stands for all interfaces, host takes its place, as in Curator.
//
// The result is empty if it would lead other machines to themselves, or if it cannot stand in such a line.
func ClientAddress(host, clients string) string {
	own, port := "", clients
	if i := strings.LastIndexByte(clients, ':'); i >= 0 {
		own, port = strings.Trim(clients[:i], "[]"), clients[i+1:]
	}
	host = strings.Trim(host, "[]")
	if ip := net.ParseIP(own); own == "" || ip != nil && ip.IsUnspecified() {
		own = host
	}
	if ip := net.ParseIP(own); ip != nil && ip.IsUnspecified() || IsLocalHost(own) && !IsLocalHost(host) || strings.ContainsAny(own, " \t\r\n;|=,\x00") {
		return ""
	}
	return net.JoinHostPort(own, port)
}
