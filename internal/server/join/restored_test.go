package join

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// TestCompareRestored: a member with restored data ignores members with other data.
func TestCompareRestored(t *testing.T) {
	const derived, drawn, other, self = 10, 20, 30, 3
	says := func(status transport.JoinStatus, id, from, member uint64) Answer {
		a := cluster.Acceptor{Derived: from, Value: cluster.FoundingValue{Cluster: id}, Agreed: true}
		return Answer{JoinResponse: transport.JoinResponse{Status: status, Cluster: id, Member: member, Founding: a.Encode()}}
	}
	for _, c := range []struct {
		name  string
		heard []Answer
		joins uint64
		old   bool // it begins with the derived id, as earlier releases do
	}{
		{"a cluster with the same data serves", []Answer{says(transport.JoinExpected, drawn, derived, self)}, drawn, false},
		{"it knows this member with another directory", []Answer{says(transport.JoinExpected, drawn, derived, self), says(transport.JoinTaken, drawn, derived, self)}, 0, false},
		{"it has another member in this place", []Answer{says(transport.JoinExpected, drawn, derived, 4)}, 0, false},
		{"it does not serve", []Answer{says(transport.JoinUnsure, drawn, derived, 0)}, 0, false},
		{"a cluster with other data serves", []Answer{says(transport.JoinExpected, other, other, self)}, 0, false},
		{"an earlier release has begun", []Answer{says(transport.JoinUnsure, derived, derived, 0)}, 0, true},
		{"it knows this member, which was restored again", []Answer{says(transport.JoinUnsure, derived, derived, 0), says(transport.JoinTaken, derived, derived, self)}, 0, false},
	} {
		n := joiner{cfg: load(t, "name=n3"), restored: true, founding: cluster.Founding{ClusterID: derived}}
		n.founding.Self.ID = self
		n.compareRestored(c.heard)
		if next := n.decide(c.heard); next.waitsFor != "" || next.cluster != c.joins || n.othersUseDerivedID(c.heard) != c.old {
			t.Errorf("%s: it joins %d, waits %q, and takes the derived id: %t", c.name, next.cluster, next.waitsFor, n.othersUseDerivedID(c.heard))
		}
	}
}
