package config

import (
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// zooServer is one server of an ensemble, from its line "server.N".
type zooServer struct {
	// hosts and ports are its addresses for other servers. There may be several.
	hosts, ports []string
	// elections is its first port for elections, or 0 if there is none.
	elections uint16
	observes  bool
	// clients and secure are its addresses for clients, without and with TLS. Either may be empty.
	clients, secure string
}

// serverSetting matches the names of settings that only the dynamicConfigFile has, if there is one.
var serverSetting = regexp.MustCompile(`^(server|group|weight)\.\d+$`)

// serverLine matches the value of "server.N": the server, and then its addresses for clients without and with TLS.
// serverAddress matches the server: host, port for the quorum, port for elections, role.
var (
	serverLine    = regexp.MustCompile(`^([^;]+)(?:;\s*([^;]+))?(?:;\s*([^;]+))?;?$`)
	serverAddress = regexp.MustCompile(`^\s*(\[[^\]]+\]|[^:;|\[\]]+):(\d+)(?::(\d+))?(?::\s*(\w+))?\s*$`)
)

// parseServer parses the value of "server.N".
func parseServer(text string) (s zooServer, ok bool) {
	parts := serverLine.FindStringSubmatch(text)
	if parts == nil {
		return s, false
	}
	for one := range strings.SplitSeq(parts[1], "|") {
		address := serverAddress.FindStringSubmatch(one)
		if address == nil {
			return s, false
		}
		role := strings.ToLower(address[4])
		if role != "" && role != "observer" && role != "participant" {
			return s, false
		}
		s.hosts, s.ports = append(s.hosts, strings.TrimSpace(address[1])), append(s.ports, address[2])
		s.observes = s.observes || role == "observer"
		if port, err := strconv.ParseUint(address[3], 10, 16); err == nil && s.elections == 0 {
			s.elections = uint16(port)
		}
	}
	s.clients, s.secure = strings.TrimSpace(parts[2]), strings.TrimSpace(parts[3])
	return s, true
}

// urls returns the peer URLs of the server.
func (s *zooServer) urls(scheme string) (all []string) {
	for i, host := range s.hosts {
		all = append(all, scheme+host+":"+s.ports[i])
	}
	return all
}

// servers returns all servers by their numbers. A server whose votes have no weight does not vote.
func (r *zooReader) servers() map[int64]zooServer {
	all := map[int64]zooServer{}
	for _, key := range slices.Sorted(maps.Keys(r.given)) {
		digits, is := strings.CutPrefix(key, "server.")
		if !is || digits == "principal" || digits == "realm" { // These are for Kerberos.
			continue
		}
		name, value := r.name(key), r.take(key)
		number, err := strconv.ParseInt(digits, 10, 64)
		s, ok := parseServer(value)
		if err != nil || !ok {
			r.problem(name, "%q: want host:port:port, then optionally a role and a client port, such as 10.0.0.1:2888:3888:participant;2181", value)
			continue
		}
		s.observes = s.observes || r.given["weight."+digits].value == "0"
		all[number] = s
	}
	return all
}

// peers finds the members, and which of them is this server. A list with one server makes no ensemble, unless
// standaloneEnabled=false says that others will be added.
func (r *zooReader) peers() {
	r.dynamicFile()
	scheme := "http://"
	if switchValues[strings.ToLower(r.given["sslQuorum"].value)] {
		scheme = "https://"
	}
	dataDir := r.name("dataDir")
	own, text := r.number()
	servers := r.servers()
	grows := strings.EqualFold(r.take("standaloneEnabled"), "false")
	if grows && len(servers) == 1 {
		grows = r.canGrow(dataDir, servers, own)
	}
	if r.inData != nil {
		servers, own, text = r.completeServers(servers, own), r.inData.Self, strconv.FormatInt(r.inData.Self, 10)
	} else if len(servers) == 0 || len(servers) == 1 && !grows {
		for number, alone := range servers {
			r.clientPorts("server."+strconv.FormatInt(number, 10)+" in "+r.file, alone)
		}
		r.take("quorum.auth.enableSasl") // There are no other servers, as in ZooKeeper.
		return
	}
	self, known := servers[own]
	if !known {
		r.borrowClientPorts(servers)
	}
	switch {
	case !known && r.inData != nil:
		r.problem("server."+text+" in "+r.file, "is missing: the other servers of the cluster look for this server at the address in this line, so add it")
		return
	case text == "":
		r.problem(dataDir, "its file myid is missing or empty: write the number of this server into it, the N of its line server.N")
		return
	case !known:
		r.problem(dataDir, "its file myid says %q, but there is no line server.%s: correct one of them", text, text)
		return
	}
	var initial, observers []string
	for _, number := range slices.Sorted(maps.Keys(servers)) {
		name, s := "server."+strconv.FormatInt(number, 10), servers[number]
		for _, url := range s.urls(scheme) {
			initial = append(initial, name+"="+url)
		}
		if s.observes {
			observers = append(observers, name)
		}
	}
	allLocal := !slices.ContainsFunc(slices.Collect(maps.Values(servers)), func(s zooServer) bool { return !netaddr.IsLocalHost(s.hosts[0]) })
	isForClients := func(s zooServer) bool { return allLocal || !netaddr.IsLocalHost(s.hosts[0]) }
	r.clientAddresses, r.elections = map[uint64]string{}, map[uint64]uint16{}
	for number, s := range servers {
		r.elections[uint64(number)] = s.elections
		if address := netaddr.ClientAddress(s.hosts[0], s.clients); s.clients != "" && isForClients(s) && address != "" {
			r.clientAddresses[uint64(number)] = address
		}
	}
	r.setOwnAddresses("server."+strconv.FormatInt(own, 10), scheme, self, isForClients(self))
	r.flags["initial-cluster"], r.flags["initial-observers"] = strings.Join(initial, ","), strings.Join(observers, ",")
	r.flagNames["initial-cluster"] = "server.N in " + r.file
}

// borrowClientPorts takes the client ports from the line of another server. It is for a server without a line of its
// own: the start ends with an error about that, and must not also ask for a clientPort.
func (r *zooReader) borrowClientPorts(servers map[int64]zooServer) {
	if r.flags["listen-zookeeper"]+r.flags["listen-zookeeper-secure"] == "" {
		first := slices.Min(slices.Collect(maps.Keys(servers)))
		r.clientPorts("server."+strconv.FormatInt(first, 10)+" in "+r.file, servers[first])
	}
}

// dynamicFile adds the settings of the dynamicConfigFile. If there is one, it has all servers. Lines that are left in
// the other file can name servers that are gone, so they are refused, as in ZooKeeper. Equal lines are allowed.
func (r *zooReader) dynamicFile() {
	by, file := r.name("dynamicConfigFile")+": ", r.take("dynamicConfigFile")
	if file == "" {
		return
	}
	dynamic := r.properties(file, by)
	for _, key := range slices.Sorted(maps.Keys(r.given)) {
		if !serverSetting.MatchString(key) {
			continue
		}
		name, value := r.name(key), r.take(key)
		if dynamic != nil && value != dynamic[key].value {
			r.problem(name, "%q differs from the dynamicConfigFile %s, which has all servers: remove this line, and if it was right, write it there",
				value, file)
		}
	}
	maps.Copy(r.given, dynamic)
}

// canGrow reports whether other servers can be added to one that starts alone. If not, it serves alone.
func (r *zooReader) canGrow(dataDir string, servers map[int64]zooServer, own int64) bool {
	self, numbered := servers[own]
	line := "server." + strconv.FormatInt(own, 10) + " in " + r.file
	_, clients, _ := net.SplitHostPort(r.flags["listen-zookeeper"])
	switch {
	case !numbered:
		r.warn(dataDir, "no server can be added to this one: write its number into its file myid, the N of its line server.N")
	case self.observes:
		r.warn(line, "no server can be added to this one, as it is an observer: remove :observer")
	case slices.Contains(self.ports, clients):
		r.warn(line, "no server can be added to this one, as its port for them is the client port: give it another")
	default:
		return true
	}
	return false
}

// number returns the number in the file myid, and the text of the file. If the file is missing, they are -1 and "".
func (r *zooReader) number() (number int64, text string) {
	content, err := r.readFile(filepath.Join(r.take("dataDir"), "myid"))
	if err != nil {
		return -1, ""
	}
	text, _ = cutLine(strings.TrimPrefix(string(content), "\ufeff"))
	text = strings.TrimSpace(text)
	number, err = strconv.ParseInt(text, 10, 64)
	if err != nil {
		return -1, text
	}
	return number, text
}

// setOwnAddresses sets the addresses of this member from its line, self. forClients says that clients can use its host.
// Then they find the address in /zookeeper/config.
func (r *zooReader) setOwnAddresses(name, scheme string, self zooServer, forClients bool) {
	line := name + " in " + r.file
	r.set("name", name, line)
	r.byName = true
	r.set("initial-advertise-peer-urls", strings.Join(self.urls(scheme), ","), line)
	everywhere := r.takeOn("quorumListenOnAllIPs")
	var listen []string
	for i, host := range self.hosts {
		switch {
		case host == "localhost" && forClients && !everywhere: // All servers are on this machine.
		case everywhere, net.ParseIP(strings.Trim(host, "[]")) == nil:
			host = "0.0.0.0" // A host name may have another address later.
		}
		if url := scheme + host + ":" + self.ports[i]; !slices.Contains(listen, url) {
			listen = append(listen, url)
		}
	}
	r.set("listen-peer-urls", strings.Join(listen, ","), line)
	r.clientPorts(line, self)
	if listens := r.flags["listen-zookeeper"]; listens != "" && forClients {
		if address := netaddr.ClientAddress(self.hosts[0], listens); address != "" {
			r.set("advertise-zookeeper", address, line)
		}
	}
}

// clientPorts sets the client ports from the line of this server. If the file also has another client port, that one
// counts, as for a ZooKeeper without myid. If only one of the two names an address, the port is open there alone.
func (r *zooReader) clientPorts(line string, self zooServer) {
	for flag, address := range map[string]string{"listen-zookeeper": self.clients, "listen-zookeeper-secure": self.secure} {
		if address == "" {
			continue
		}
		if !strings.Contains(address, ":") {
			address = ":" + address
		}
		host, port, _ := net.SplitHostPort(address)
		ownHost, ownPort, _ := net.SplitHostPort(r.flags[flag]) // They are empty if the flag is not set.
		switch {
		case ownPort == "":
			r.flags[flag], r.flagNames[flag] = address, line
			continue
		case ownPort != port:
			r.warn(r.flagNames[flag], "is used instead of the client port in this server's server.N line, %s", port)
		case !isEverywhere(host) && !isEverywhere(ownHost) && host != ownHost && net.ParseIP(host) != nil && net.ParseIP(ownHost) != nil:
			r.problem(r.flagNames[flag], "is for the address %s, but %s has %s: correct one of them", ownHost, line, host)
		}
		if isEverywhere(ownHost) {
			r.flags[flag] = net.JoinHostPort(host, ownPort)
		}
	}
}
