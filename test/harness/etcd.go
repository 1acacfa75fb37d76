package harness

import (
	"path/filepath"
	"testing"
)

// NewEtcd makes one member of the real etcd on free ports of the loopback interface, and does not start it. It is
// killed at the end of the test. If the test fails, the end of its log is printed. flags come after those that make the
// member.
//
// It does not sync its files. The tests kill processes and not the machine, so no data is lost, and okapi has the disk
// for itself.
func NewEtcd(t testing.TB, tools Tools, flags ...string) *Member {
	t.Helper()
	ports := freePorts(t, 2)
	dir := t.TempDir()
	m := &Member{
		t: t, Program: tools.Etcd, Name: "etcd", Client: ports[0], Peer: ports[1],
		DataDir: filepath.Join(dir, "etcd"), log: filepath.Join(dir, "etcd.log"),
	}
	m.args = append([]string{
		"--unsafe-no-fsync", "--name", m.Name, "--data-dir", m.DataDir,
		"--listen-client-urls", "http://" + m.Client, "--advertise-client-urls", "http://" + m.Client,
		"--listen-peer-urls", "http://" + m.Peer, "--initial-advertise-peer-urls", "http://" + m.Peer,
	}, flags...)
	m.found = []string{"--initial-cluster", m.Name + "=http://" + m.Peer, "--initial-cluster-token", filepath.Base(dir)}
	alone := &Cluster{Members: []*Member{m}}
	t.Cleanup(alone.close)
	return m
}

// ReplaceByEtcd makes the real etcd start instead of each member of c. Call it before the first start. The flags of the
// cluster must be flags that etcd has too. Like the server of NewEtcd, it does not sync its files.
func ReplaceByEtcd(c *Cluster, tools Tools) {
	for _, m := range c.Members {
		m.Program, m.ZooKeeper, m.args[0] = tools.Etcd, "", "--unsafe-no-fsync"
		Set(m, "--listen-zookeeper", "")
		Set(m, "--tree-prefix", "")
	}
}
