package config

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
)

// FollowAccess says how okapi connects to the servers of a ZooKeeper that use TLS or SASL among themselves.
type FollowAccess struct {
	// KeyStore is the file (PEM, JKS or PKCS12) with the certificate that okapi shows, and its key. TrustStore has the
	// authorities that sign the certificates of the servers. Both are empty without TLS.
	KeyStore, KeyPassword     string
	TrustStore, TrustPassword string
	// SkipHostnames accepts a server whose certificate does not name its host.
	SkipHostnames bool
	// JAASFile has the user for the SASL login, in the section QuorumLearner; empty for no login.
	JAASFile string
}

// followZooKeeper checks which ZooKeeper to follow, and how.
func (v *validator) followZooKeeper() {
	_, err := parseFollowed(v.config.FollowZooKeeper)
	v.problem(err == nil, "follow-zookeeper", "%v", err)
	a := &v.config.Follow
	v.problem((a.KeyStore == "") == (a.TrustStore == ""), "follow-zookeeper-ssl-keystore-location",
		"also needs --follow-zookeeper-ssl-truststore-location, and the other way round")
	v.readable("follow-zookeeper-ssl-keystore-location", "follow-zookeeper-ssl-truststore-location", "follow-zookeeper-jaas-file")
}

// FollowedServers returns the addresses in FollowZooKeeper, each with its port. If they name a ZooKeeper of one server,
// it returns the folders with its files, and the address for its clients if there is one.
func (c *Config) FollowedServers() []string {
	all, _ := parseFollowed(c.FollowZooKeeper) // A wrong configuration was refused.
	return all
}

// parseFollowed returns the elements of FollowZooKeeper in a uniform form.
func parseFollowed(raw []string) (all []string, err error) {
	if len(raw) == 1 {
		if named, is, err := followedInZooFile(raw[0]); is && err != nil {
			return nil, err
		} else if is {
			raw = named
		}
	}
	folders := 0
	for _, one := range raw {
		if isFolder(one) {
			folders++
		}
	}
	if folders > 2 || folders > 0 && len(raw) > folders+1 {
		return nil, errors.New("want the dataDir of a ZooKeeper, its dataLogDir if it has one, " +
			"and the address where its clients connect if that is not localhost:2181")
	}
	for _, one := range raw {
		address, port := one, "2181"
		if folders == 0 {
			address, port = withoutElectionPort(one), "2888"
		}
		is := isFolder(one)
		if is {
			address, err = filepath.Abs(strings.TrimSuffix(filepath.Clean(one), "/version-2"))
		} else {
			address, is = withPort(address, port)
		}
		if err != nil || !is {
			return nil, fmt.Errorf("%q: want a server and the first port of its server line, such as zk1:2888, "+
				"or the dataDir of a ZooKeeper of one server, such as /var/lib/zookeeper", one)
		}
		all = append(all, address)
	}
	return all, nil
}

// isFolder reports whether an element of FollowZooKeeper is a folder. The address of a server has no slash.
func isFolder(raw string) bool { return strings.Contains(raw, "/") && !strings.Contains(raw, "://") }

// FlagsLike returns the flags with which okapi treats clients as a ZooKeeper does. conf is what that answers to the
// four-letter word conf.
func FlagsLike(conf string) (flags []string) {
	is := make(map[string]int64)
	for line := range strings.Lines(conf) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			is[key] = n
		}
	}
	own := Default()
	shortest, longest := own.SessionTimeoutsMS()
	for _, setting := range []struct {
		key string
		own int64
	}{
		{"minSessionTimeout", shortest}, {"maxSessionTimeout", longest}, {"maxClientCnxns", own.ZooKeeperAddressConnections},
	} {
		if value, known := is[setting.key]; known && value != setting.own {
			flags = append(flags, fmt.Sprintf("--%s=%d", zooSettings[setting.key], value))
		}
	}
	return flags
}

// ConfOf returns what FlagsLike needs from the settings of a zoo.cfg, with ZooKeeper's defaults. It is empty for nil.
func ConfOf(set map[string]string) string {
	if set == nil {
		return ""
	}
	value := func(key string, standard int64) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(set[key]), 10, 64); err == nil && n >= 0 {
			return n
		}
		return standard
	}
	const tickMS, connections = 3000, 60
	tick := value("tickTime", tickMS)
	return fmt.Sprintf("tickTime=%d\nminSessionTimeout=%d\nmaxSessionTimeout=%d\nmaxClientCnxns=%d\n",
		tick, value("minSessionTimeout", shortestTicks*tick), value("maxSessionTimeout", longestTicks*tick), value("maxClientCnxns", connections))
}

// withoutElectionPort removes the port for elections, which is the second one in the server lines of a zoo.cfg.
func withoutElectionPort(raw string) string {
	if parts := strings.Split(raw, ":"); len(parts) == 3 && parts[0] != "" && !strings.HasPrefix(raw, "[") {
		return parts[0] + ":" + parts[1]
	}
	return raw
}

// withPort returns the address of a server. If it has no port, the default port counts.
func withPort(address, defaultPort string) (_ string, valid bool) {
	if !strings.Contains(address, ":") || strings.HasSuffix(address, "]") {
		address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
	}
	host, port, err := net.SplitHostPort(address)
	n, portErr := strconv.ParseUint(port, 10, 16)
	return address, err == nil && portErr == nil && n > 0 && host != "" && !strings.ContainsAny(host, " /=*")
}
