package contention

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// servers are three machines at a switch. Each runs a member of okapi, or a real etcd and a real ZooKeeper.
type servers struct {
	network *harness.Network
	// clusters is okapi, or etcd and then ZooKeeper. Members with the same index share a machine.
	clusters []*harness.Cluster
}

// newServers makes the servers, and does not start them.
func newServers(t *testing.T, jars string) *servers {
	flags := []string{"--log-level", "info", "--heartbeat-interval", "50", "--election-timeout", "500", "--bcrypt-cost", "4"}
	if !*realServers {
		network, cluster := harness.NewNetwork(t, tools, 3, append(flags, "--zookeeper-tick-time", "250")...)
		for _, m := range cluster.Members {
			m.WrapWith("env", "GOMAXPROCS=1") // That saves processor time when nine processes share two cores.
		}
		return &servers{network, []*harness.Cluster{cluster}}
	}
	harness.RequireEtcd(t, tools)
	network, cluster := harness.NewNetwork(t, tools, 3, flags...)
	harness.ReplaceByEtcd(cluster, tools)
	ensemble := harness.NewEnsembleBeside(cluster, jars)
	for _, m := range ensemble.Members {
		harness.Configure(m, "tickTime=250", "initLimit=40")
	}
	return &servers{network, []*harness.Cluster{cluster, ensemble}}
}

// addresses returns the servers of each protocol, separated by commas.
func (s *servers) addresses() (zooKeeper, etcd string) {
	var zooKeepers, etcds []string
	for i, m := range s.clusters[0].Members {
		zooKeepers, etcds = append(zooKeepers, s.clusters[len(s.clusters)-1].Members[i].ZooKeeper), append(etcds, m.Client)
	}
	return strings.Join(zooKeepers, ","), strings.Join(etcds, ",")
}

// startSecure is the first start, with logins and TLS. Curator and kazoo may still connect without them.
func (s *servers) startSecure(security *harness.Security) {
	for _, c := range s.clusters {
		for _, m := range c.Members {
			security.Configure(m)
			security.SignTokens(m)
		}
	}
	s.start()
	security.EnableEtcdAuth(s.clusters[0].Members[0])
}

// start starts the servers that are stopped, and waits until all serve.
func (s *servers) start() {
	for _, c := range s.clusters {
		c.Start()
	}
}
