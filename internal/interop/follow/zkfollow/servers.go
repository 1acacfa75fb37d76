package zkfollow

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// listedServer is a server in the configuration of a ZooKeeper.
type listedServer struct {
	number int64
	// hosts has at least one. elections are the addresses where this server takes part in elections, one for each host.
	hosts, elections []string
	quorum           string // where it listens for observers while it leads
	isObserver       bool
	clients          string // the address or port for clients; empty if the line has none
	// isSender says that its host is only known from the connection to the leader.
	isSender bool
}

// parseServers reads lines such as server.1=host:2888:3888:participant;0.0.0.0:2181. There may be several addresses,
// separated by |.
func parseServers(configuration string) (all []listedServer) {
	for line := range strings.Lines(configuration) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		digits, is := strings.CutPrefix(name, "server.")
		number, err := strconv.ParseInt(digits, 10, 64)
		if !is || err != nil {
			continue
		}
		addresses, clients, _ := strings.Cut(value, ";")
		s := listedServer{number: number, clients: clients, isObserver: strings.HasSuffix(addresses, ":observer")}
		for one := range strings.SplitSeq(addresses, "|") {
			one = strings.TrimSuffix(strings.TrimSuffix(one, ":participant"), ":observer")
			end := strings.LastIndexByte(one, ':')
			if end < 0 {
				continue
			}
			if host, _, err := net.SplitHostPort(one[:end]); err == nil {
				s.quorum = cmp.Or(s.quorum, one[:end])
				s.hosts, s.elections = append(s.hosts, host), append(s.elections, net.JoinHostPort(host, one[end+1:]))
			}
		}
		if len(s.hosts) > 0 {
			all = append(all, s)
		}
	}
	return all
}

// resolveWildcards replaces 0.0.0.0 with the IP address of the server that has sent these lines. Containers often have
// that in their own line, and it would lead to okapi's machine. A host name would not do: all servers may share one.
func resolveWildcards(listed []listedServer, sender follow.Sender) []listedServer {
	var resolved []*listedServer
	for i := range listed {
		if s := &listed[i]; sender.IP != "" && net.ParseIP(s.hosts[0]).IsUnspecified() {
			_, port, _ := net.SplitHostPort(s.elections[0]) // parseServers has joined it.
			s.hosts[0], s.elections[0], resolved = sender.IP, net.JoinHostPort(sender.IP, port), append(resolved, s)
		}
	}
	if len(resolved) == 1 { // Otherwise several share a machine.
		resolved[0].isSender, resolved[0].quorum = true, sender.Address
	}
	return listed
}

// voters returns the numbers of the servers that vote.
func voters(listed []listedServer) (numbers []int64) {
	for _, s := range listed {
		if !s.isObserver {
			numbers = append(numbers, s.number)
		}
	}
	return numbers
}

// candidates returns where a leader may listen: the addresses that the operator has named, and those of the other
// voters. A server line with a local address would lead to okapi's own machine, so it counts only if the operator has
// named such addresses too.
func candidates(named []string, listed []listedServer) []string {
	isLocal := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return host == "localhost" || net.ParseIP(host).IsLoopback() || net.ParseIP(host).IsUnspecified()
	}
	isNamed := func(s listedServer) bool { return slices.Contains(named, s.quorum) }
	if len(named) >= len(voters(listed)) && !slices.ContainsFunc(listed, func(s listedServer) bool { return isNamed(s) && !s.isSender }) {
		return named // okapi reaches them by other addresses.
	}
	all := slices.Clone(named)
	for _, s := range listed {
		if !s.isObserver && !isNamed(s) && (!isLocal(s.quorum) || slices.ContainsFunc(named, isLocal)) {
			all = append(all, s.quorum)
		}
	}
	return all
}

// electionAddresses returns where the servers of a ZooKeeper elect their leader. It leaves out the sender, whose IP
// address may fall silent when it stops. It cannot commit without the others.
func electionAddresses(listed []listedServer) (addresses []string) {
	for _, s := range listed {
		if !s.isSender {
			addresses = append(addresses, s.elections...)
		}
	}
	return addresses
}

// clientAddresses returns where clients connect to a ZooKeeper. Before version 3.5, its configuration does not say it.
// Then it is the default port of these servers.
func clientAddresses(listed []listedServer, servers []string) (addresses []string) {
	for _, s := range listed {
		addresses = append(addresses, s.clientAddress())
	}
	if len(addresses) > 0 {
		return addresses
	}
	for _, server := range servers {
		host, _, _ := net.SplitHostPort(server) // The caller has checked it.
		addresses = append(addresses, net.JoinHostPort(host, clientPort))
	}
	return addresses
}

const clientPort = "2181"

// clientAddress returns where clients reach the server.
func (s *listedServer) clientAddress() string {
	host, port := s.hosts[0], clientPort
	if at := strings.LastIndexByte(s.clients, ':'); s.clients != "" {
		port = s.clients[at+1:]
		if ip := net.ParseIP(strings.Trim(s.clients[:max(at, 0)], "[]")); ip != nil && !ip.IsUnspecified() {
			host = ip.String()
		}
	}
	return net.JoinHostPort(host, port)
}
