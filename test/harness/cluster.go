package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// Cluster is a set of members on this machine. Each is a process with its own folder and ports.
type Cluster struct {
	// Members are all members that were made, also stopped and removed ones.
	Members []*Member

	t       testing.TB
	program string
	dir     string   // for all members
	flags   []string // for every member, after the flags that make the cluster
}

// NewCluster makes n members on free ports of the loopback interface, and does not start them. They are killed at the
// end of the test. If the test fails, the ends of their logs are printed. Every member gets flags, after those that
// make the cluster.
func NewCluster(t testing.TB, tools Tools, n int, flags ...string) *Cluster {
	t.Helper()
	ports := freePorts(t, 3*n)
	c := &Cluster{}
	for i := range n {
		c.Members = append(c.Members, &Member{Client: ports[3*i], ZooKeeper: ports[3*i+1], Peer: ports[3*i+2]})
	}
	c.form(t, tools, flags)
	return c
}

// form makes a cluster of members that have only their addresses.
func (c *Cluster) form(t testing.TB, tools Tools, flags []string) {
	t.Helper()
	c.t, c.program, c.dir, c.flags = t, tools.Okapi, t.TempDir(), flags
	var initial []string
	for i, m := range c.Members {
		c.equip(m, i+1)
		initial = append(initial, m.Name+"=http://"+m.Peer)
	}
	for _, m := range c.Members {
		m.found = []string{
			"--initial-advertise-peer-urls", "http://" + m.Peer, "--initial-cluster", strings.Join(initial, ","),
			"--initial-cluster-state", "new", "--initial-cluster-token", filepath.Base(c.dir),
		}
	}
	t.Cleanup(c.close)
}

// equip gives a member its number, name, folder and flags. Its addresses must be set.
func (c *Cluster) equip(m *Member, number int) {
	m.t, m.Program, m.Name = c.t, c.program, fmt.Sprintf("n%d", number)
	m.DataDir = filepath.Join(c.dir, m.Name)
	m.log = filepath.Join(c.dir, m.Name+".log")
	m.args = append([]string{
		"serve", "--name", m.Name, "--data-dir", m.DataDir,
		"--listen-client-urls", "http://" + m.Client, "--advertise-client-urls", "http://" + m.Client,
		"--listen-zookeeper", m.ZooKeeper, "--listen-peer-urls", "http://" + m.Peer,
		"--tree-prefix", "/zk", "--log-level", "debug",
	}, c.flags...)
}

// Add makes one more member on free ports, which belongs to no cluster yet. Call Member.Join before you start it.
func (c *Cluster) Add() *Member {
	c.t.Helper()
	ports := freePorts(c.t, 3)
	m := &Member{Client: ports[0], ZooKeeper: ports[1], Peer: ports[2]}
	c.equip(m, len(c.Members)+1)
	c.Members = append(c.Members, m)
	return m
}

// SecurePeers makes the members use TLS between each other, with one certificate (PEM files) for all. Call it before
// the first start.
func (c *Cluster) SecurePeers(cert, key, authority string) {
	for _, m := range c.Members {
		for _, args := range [][]string{m.args, m.found} {
			for i, arg := range args {
				for _, other := range c.Members {
					arg = strings.ReplaceAll(arg, "http://"+other.Peer, "https://"+other.Peer)
				}
				args[i] = arg
			}
		}
		m.args = append(m.args, "--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", authority)
	}
}

// FreeAddress returns an address where nothing listens. The test owns it, also while its members are stopped.
func FreeAddress(t testing.TB) string { return porttest.FreeAddress(t) }

func freePorts(t testing.TB, n int) (addresses []string) {
	for range n {
		addresses = append(addresses, FreeAddress(t))
	}
	return addresses
}

// Start starts every stopped member, and waits until all serve.
func (c *Cluster) Start() {
	for _, m := range c.Members {
		if !m.Running() {
			m.Start()
		}
	}
	for _, m := range c.Members {
		m.WaitReady()
	}
}

// Kill kills all members at the same time, as a power cut would.
func (c *Cluster) Kill() {
	for _, m := range c.Members {
		m.signalKill()
	}
	for _, m := range c.Members {
		m.Kill()
	}
}

// Terminate stops all running members, and fails the test unless each exits with status 0.
func (c *Cluster) Terminate() {
	for _, m := range c.Members {
		if m.Running() {
			m.Terminate()
		}
	}
}

// Leader waits until a running member leads, and returns it. A single member leads itself.
func (c *Cluster) Leader() *Member {
	at := -1
	waittest.Until(c.Members[0].t, "a member says that it leads", func() bool {
		at = slices.IndexFunc(c.Members, leads)
		return at >= 0
	})
	return c.Members[at]
}

// leads returns whether a member says that it leads. The real etcd says so in its metrics.
func leads(m *Member) bool {
	if m.ZooKeeper == "" {
		metrics, err := Metrics(m)
		return err == nil && strings.Contains(metrics, "\netcd_server_is_leader 1\n")
	}
	mode := m.Mode()
	return mode == "leader" || mode == "standalone"
}

// Others returns the members other than m.
func (c *Cluster) Others(m *Member) []*Member {
	var out []*Member
	for _, other := range c.Members {
		if other != m {
			out = append(out, other)
		}
	}
	return out
}

// CopyLogs copies the complete log output of each member to a folder.
func (c *Cluster) CopyLogs(folder string) error {
	for _, m := range c.Members {
		text, err := os.ReadFile(m.log)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(folder, filepath.Base(m.log)), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) close() {
	for _, m := range c.Members {
		end(m)
	}
}
