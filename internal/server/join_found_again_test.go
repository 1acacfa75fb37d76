package server

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// foundedBefore gives the third member a data directory with which it has founded a cluster with the others. That
// cluster has never served, and the others have no data.
func (r *restoredMembers) foundedBefore() (earlier cluster.Identity) {
	r.t.Helper()
	d, founding := foundingOf(r.t, r.members[2], r.founds)
	value := cluster.FoundingValue{Cluster: 4}
	for _, m := range founding.Members {
		value.Founders = append(value.Founders, cluster.FounderDirectory{Member: m.ID, Directory: 5})
	}
	earlier = cluster.Identity{ClusterID: value.Cluster, MemberID: founding.Self.ID, Directory: 5, MadeBy: "test"}
	a := earlier.RestoredAcceptor()
	a.Derived, a.Value, a.Agreed = founding.ClusterID, value, true
	if err := d.CreateWith(earlier, func() error { return d.SaveAcceptor(a) }); err != nil {
		r.t.Fatal(err)
	}
	r.members[2].start(r.t, r.founds)
	r.members[2].log.Wait(r.t, "this member starts")
	return earlier
}

// together waits until all members serve one cluster.
func (r *restoredMembers) together() {
	r.t.Helper()
	for number := 1; number <= 3; number++ {
		r.serve(number)
	}
	r.put(3, "a")
	if !r.has(1, "a") {
		r.t.Error("the members are not in one cluster")
	}
}

// TestFoundersLoseTheirDisks starts two members without data and one that has founded a cluster with them before, which
// never served. They found one again.
func TestFoundersLoseTheirDisks(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		earlier := r.foundedBefore()
		r.members[0].start(t, r.founds)
		r.members[1].start(t, r.founds)
		r.together()
		d, _ := foundingOf(t, r.members[2], r.founds)
		if now := begun(t, d.Path); now.ClusterID == earlier.ClusterID || now.Directory == earlier.Directory {
			t.Errorf("the third member still has cluster %x and directory %x", now.ClusterID, now.Directory)
		}
	})
}

// TestFoundAgainAfterRestart: the same happens after a restart if the founders are not in the flags, but in DNS.
// Members with data do not look there.
func TestFoundAgainAfterRestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		z, r := serveZone(t), &restoredMembers{t: t}
		var list []string
		var records []*net.SRV
		for i, name := range []string{"n1", "n2", "n3"} {
			host := name + ".example.test"
			r.members[i] = seek(t, name, host)
			_, port, _ := net.SplitHostPort(r.members[i].peer)
			number, _ := strconv.ParseUint(port, 10, 16)
			list = append(list, name+"=http://"+net.JoinHostPort(host, port))
			records = append(records, &net.SRV{Target: host + ".", Port: uint16(number)})
		}
		z.set("_etcd-server._tcp.example.test.", records...)
		r.founds = "initial-cluster=" + strings.Join(list, ",")
		r.foundedBefore()
		if err := r.members[2].stop(); err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{2, 0, 1} {
			r.members[i].start(t, "discovery-srv=example.test")
		}
		r.together()
	})
}

// TestFoundAgainWithOtherFlags: a member with other flags than at its first start could found a cluster alone. So it
// only says what to do.
func TestFoundAgainWithOtherFlags(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		r.foundedBefore()
		if err := r.members[2].stop(); err != nil {
			t.Fatal(err)
		}
		r.members[2].start(t)
		r.members[0].start(t, r.founds)
		r.members[1].start(t, r.founds)
		r.members[2].log.Wait(t, "start it with a new --data-dir")
		if err := r.members[2].stop(); err != nil {
			t.Fatal(err)
		}
		r.members[2].start(t, r.founds, "data-dir="+t.TempDir())
		r.together()
	})
}

// TestFounderKeepsItsCluster: one lost disk of three does not end a founding, nor does a founder that is yet to start.
func TestFounderKeepsItsCluster(t *testing.T) {
	draw := cluster.FoundingValue{Cluster: 4, Founders: []cluster.FounderDirectory{{Member: 1, Directory: 1}, {Member: 2, Directory: 2}, {Member: 3, Directory: 3}}}
	at := func(member, directory uint64) cluster.Acceptor {
		return cluster.Acceptor{Derived: 9, Self: cluster.FounderDirectory{Member: member, Directory: directory}}
	}
	self, joined, left, resized := at(3, 3), at(2, 7), at(2, 2), at(2, 2)
	self.Agreed, self.Value = true, draw
	joined.Agreed, joined.Value = true, draw
	left.Agreed, left.Value.Cluster = true, 5
	resized.Derived = 10
	for _, c := range []struct {
		name  string
		known []cluster.Acceptor
		dead  bool
	}{
		{"nobody answers", nil, false},
		{"one has lost its disk", []cluster.Acceptor{at(1, 6)}, false},
		{"one has lost its disk, and one is yet to begin", []cluster.Acceptor{at(1, 6), at(2, 2)}, false},
		{"one has lost its disk, and one has joined", []cluster.Acceptor{at(1, 6), joined}, false},
		{"two have lost their disks", []cluster.Acceptor{at(1, 6), at(2, 7)}, true},
		{"one has lost its disk, and one is in another cluster", []cluster.Acceptor{at(1, 6), left}, true},
		{"one has lost its disk, and one founds a cluster with more pods", []cluster.Acceptor{at(1, 6), resized}, true},
	} {
		if got := self.CannotServe([]uint64{1, 2, 3}, c.known); got != c.dead {
			t.Errorf("%s: the founding is dead: %t", c.name, got)
		}
	}
}
