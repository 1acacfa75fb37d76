package conformance

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

var wholeTrio = flag.Bool("three.whole", false, "let TestThreeMembersBothDoors make all its reads with zkCli.sh")

// allZKReads reports whether zkCli.sh reads all that etcdctl reads. Otherwise it reads a part, because each of its
// commands starts a JVM.
func allZKReads() bool { return *wholeTrio || effort.Long() }

// trio uses three members and remembers what they have acknowledged.
type trio struct {
	t       *testing.T
	cluster *harness.Cluster
	count   int
	// plain has the acknowledged plain keys, and tree the acknowledged znodes by path, with their values.
	plain, tree map[string]string
	// round makes names unique.
	round int
}

// TestThreeMembersBothDoors runs three members. A write through any member and either protocol must be readable through
// all others. Then the leader is killed and started again, and then all members. Nothing may be lost.
func TestThreeMembersBothDoors(t *testing.T) {
	harness.RequireClients(t, tools)
	c := &trio{t: t, cluster: harness.NewCluster(t, tools, 3), plain: map[string]string{}, tree: map[string]string{}}
	c.cluster.Start()
	c.writeEverywhere(c.cluster.Members)

	leader := c.cluster.Leader()
	leader.Kill()
	rest := c.cluster.Others(leader)
	if next := c.cluster.Leader(); next == leader {
		t.Fatalf("%s was killed and still leads", leader.Name)
	}
	for _, m := range rest {
		m.WaitReady()
	}
	c.readAll(rest)
	c.writeEverywhere(rest)
	leader.Start()
	leader.WaitReady()
	c.readAll(c.cluster.Members)

	c.cluster.Kill()
	c.cluster.Start()
	c.readAll(c.cluster.Members)
	c.writeEverywhere(c.cluster.Members)

	c.cluster.Terminate()
	c.cluster.Start()
	c.readAll(c.cluster.Members)
	if !t.Failed() {
		t.Logf("three members: %d commands of etcdctl and zkCli.sh on three members, %d writes, leader killed, all killed, all restarted, nothing lost",
			c.count, len(c.plain)+len(c.tree))
	}
}

func (c *trio) console(m *harness.Member) console { return console{c.t, m, &c.count} }

// writeEverywhere writes through each of the members with both protocols, and reads each write through all of them with
// both. Without allZKReads, zkCli.sh reads only at the member after the one that has written.
func (c *trio) writeEverywhere(members []*harness.Member) {
	c.t.Helper()
	for i, m := range members {
		c.round++
		value := fmt.Sprintf("through-%s-%d", m.Name, c.round)
		key, fromEtcd, fromZK := fmt.Sprintf("plain-%d", c.round), fmt.Sprintf("/etcd-%d", c.round), fmt.Sprintf("/zk-%d", c.round)
		at := c.console(m)
		at.wantEtcd("OK", "put", key, value)
		at.wantEtcd("OK", "put", "/zk"+fromEtcd, value)
		at.zk("create", fromZK, value)
		c.plain[key], c.tree[fromEtcd], c.tree[fromZK] = value, value, value
		for _, reader := range members {
			to := c.console(reader)
			to.wantEtcd(key+"\n"+value, "get", key)
			for _, path := range []string{fromEtcd, fromZK} {
				to.wantEtcd("/zk"+path+"\n"+value, "get", "/zk"+path)
				if allZKReads() || reader == members[(i+1)%len(members)] {
					to.wantZKSoon(value, "get", path)
				}
			}
		}
	}
}

// readAll checks that each of the members has exactly what was acknowledged, in both protocols.
func (c *trio) readAll(members []*harness.Member) {
	c.t.Helper()
	var plain, tree, names []string
	for _, key := range slices.Sorted(maps.Keys(c.plain)) {
		plain = append(plain, key, c.plain[key])
	}
	for _, path := range slices.Sorted(maps.Keys(c.tree)) {
		tree = append(tree, "/zk"+path, c.tree[path])
		names = append(names, path[1:])
	}
	names = append(names, "zookeeper")
	samples := []string{"/etcd-1", fmt.Sprintf("/zk-%d", c.round), fmt.Sprintf("/etcd-%d", c.round), "/zk-1"}
	for i, m := range members {
		at := c.console(m)
		at.wantEtcd(strings.Join(plain, "\n"), "get", "--prefix", "plain-")
		at.wantEtcd(strings.Join(tree, "\n"), "get", "--prefix", "/zk/")
		at.wantZKSoon("["+strings.Join(names, ", ")+"]", "ls", "/")
		for j, path := range samples {
			if allZKReads() || j == i {
				at.wantZKSoon(c.tree[path], "get", path)
			}
		}
	}
}
