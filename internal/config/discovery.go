package config

import (
	"net"
	"net/url"
	"strings"
	"time"
)

// DiscoveryLogin returns the user and password for the cluster at DiscoveryEndpoints. user is empty if there is none.
func (c *Config) DiscoveryLogin() (user, password string) {
	return login(c.DiscoveryUser, c.DiscoveryPassword)
}

// DiscoveryFlag returns the flag by which the members of a new cluster find each other, or "".
func (c *Config) DiscoveryFlag() string {
	switch {
	case c.DiscoverySRV != "":
		return "--discovery-srv"
	case c.DiscoveryToken != "":
		return "--discovery-token"
	default:
		return ""
	}
}

// login returns the two parts of a user that may have its password in it. A password of its own counts first.
func login(user, password string) (name, secret string) {
	if password != "" {
		return user, password
	}
	name, secret, _ = strings.Cut(user, ":")
	return name, secret
}

const groupDiscovery = "Discovery"

// discoveryRows use the names of etcd's flags.
func (c *Config) discoveryRows() []row {
	return []row{
		{"discovery-token", groupDiscovery, "Name of the new cluster at --discovery-endpoints, where its members find each other. " +
			"For the first start, in place of --initial-cluster.", "", text{&c.DiscoveryToken}},
		{"discovery-endpoints", groupDiscovery, "Client URLs of a running cluster, of okapi or etcd, for --discovery-token.",
			"", list{&c.DiscoveryEndpoints, "URLs"}},
		{"discovery-dial-timeout", groupDiscovery, "How long a connection to one of --discovery-endpoints may take.", "", duration{&c.DiscoveryDialTimeout}},
		{"discovery-request-timeout", groupDiscovery, "How long one of --discovery-endpoints may take to answer.", "", duration{&c.DiscoveryRequestTimeout}},
		{"discovery-user", groupDiscovery, "User at --discovery-endpoints, as name or name:password.", "", secret{&c.DiscoveryUser}},
		{"discovery-password", groupDiscovery, "Password of --discovery-user.", "", secret{&c.DiscoveryPassword}},
		{"discovery-cacert", groupDiscovery, "CAs (PEM) that may sign the certificates of --discovery-endpoints.",
			"those of this machine", text{&c.DiscoveryCAFile}},
		{"discovery-cert", groupDiscovery, "Certificate (PEM) that this member presents to --discovery-endpoints.", "", text{&c.DiscoveryCertFile}},
		{"discovery-key", groupDiscovery, "Key (PEM) of --discovery-cert.", "", text{&c.DiscoveryKeyFile}},
		{"discovery-insecure-transport", groupDiscovery,
			"Use no TLS for --discovery-endpoints without http or https, unless a certificate is set.", "", toggle{&c.DiscoveryInsecureTransport}},
		{"discovery-insecure-skip-tls-verify", groupDiscovery,
			"Accept any certificate from --discovery-endpoints. For tests.", "", toggle{&c.DiscoverySkipVerify}},
		{"discovery-srv", groupDiscovery,
			"Domain whose SRV records name the members of a new cluster. For the first start, in place of --initial-cluster.", "", text{&c.DiscoverySRV}},
		{"discovery-srv-name", groupDiscovery,
			"Suffix of the SRV record names, if a domain has several clusters.", "", text{&c.DiscoverySRVName}},
	}
}

// discovery checks that there is only one way to find the members, and that its settings are complete.
func (v *validator) discovery() {
	c := v.config
	if c.DiscoveryToken == "" && len(c.DiscoveryEndpoints) == 0 && c.DiscoverySRV == "" {
		return
	}
	flag := "discovery-srv"
	if c.DiscoverySRV == "" {
		flag = "discovery-token"
		v.problem(c.DiscoveryToken != "", "discovery-endpoints", "needs --discovery-token, the name of the new cluster there")
		v.problem(len(c.DiscoveryEndpoints) > 0, flag, "needs --discovery-endpoints, the client URLs of a running cluster")
	}
	v.problem(c.DiscoverySRV == "" || c.DiscoveryToken == "" && len(c.DiscoveryEndpoints) == 0,
		flag, "--discovery-token finds the members too: remove one of the two")
	v.problem(c.isDefault("initial-cluster"), flag, "--initial-cluster lists the members already: remove one of the two")
	v.problem(c.StatefulSet == "", flag, "the members are the pods of --statefulset already: remove one of the two")
	for _, raw := range c.DiscoveryEndpoints {
		v.problem(isEndpoint(raw), "discovery-endpoints", "%q: want a client URL, such as http://10.0.0.9:2379", raw)
	}
	for _, raw := range c.InitialAdvertisePeerURLs {
		u, err := url.Parse(raw)
		v.problem(err != nil || !net.ParseIP(u.Hostname()).IsUnspecified(), flag,
			"others cannot connect to %s: set --initial-advertise-peer-urls to an address of this machine", raw)
	}
	v.problem((c.DiscoveryCertFile == "") == (c.DiscoveryKeyFile == ""), "discovery-cert", "goes together with --discovery-key: set both or none")
	v.readable("discovery-cacert", "discovery-cert", "discovery-key")
	v.withinDuration("discovery-dial-timeout", &c.DiscoveryDialTimeout, time.Millisecond)
	v.withinDuration("discovery-request-timeout", &c.DiscoveryRequestTimeout, time.Millisecond)
}

// isEndpoint accepts a client URL, or only its host and port.
func isEndpoint(raw string) bool {
	if !strings.Contains(raw, "://") {
		raw = "http://" + raw
	}
	return isURL(raw)
}
