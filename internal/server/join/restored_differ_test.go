package join

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// TestExplainDifferent: what to do depends on whether most other servers have the same data.
func TestExplainDifferent(t *testing.T) {
	t.Parallel()
	says := func(from string, status transport.JoinStatus, derived uint64, zxid string) Answer {
		a := cluster.Acceptor{Derived: derived}
		return Answer{From: from, JoinResponse: transport.JoinResponse{Status: status, Cluster: noID, Text: zxid, Founding: a.Encode()}}
	}
	const own, other, third = 10, 20, 30
	for _, c := range []struct {
		name    string
		answers []Answer
		want    string
		data    string
	}{
		{"the same data", []Answer{says("n2", transport.JoinUnsure, own, "zxid 0x1"), says("n3", transport.JoinFounding, other, "")}, "", ""},
		{"all differ", []Answer{says("n2", transport.JoinUnsure, other, "zxid 0x2"), says("n3", transport.JoinUnsure, third, "zxid 0x3")}, noneAgree, "n1: zxid 0x1, n2: zxid 0x2, n3: zxid 0x3"},
		{"one differs", []Answer{says("n2", transport.JoinUnsure, own, "zxid 0x1"), says("n3", transport.JoinUnsure, third, "zxid 0x3")}, noneAgree, "n1: zxid 0x1, n3: zxid 0x3"},
		{"the others agree, and one serves", []Answer{says("n2", transport.JoinExpected, other, "zxid 0x2"), says("n3", transport.JoinTaken, other, "n1")}, mostDiffer, "n1: zxid 0x1, n2: zxid 0x2, n3: other data"},
	} {
		j := joiner{cfg: load(t, "name=n1"), restored: true, imported: ImportedData{"zxid 0x1", []string{"/d/okapi", "/d/version-2"}}}
		j.founding = cluster.Founding{ClusterID: own, Members: []state.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}}}
		j.compareRestored(c.answers)
		next := decision{}
		data, _ := "", j.explainDifferent(&next)
		if len(next.details) > 1 {
			data = fmt.Sprint(next.details[1])
		}
		if next.waitsFor != c.want || data != c.data {
			t.Errorf("%s: it waits %q, with %s; want %q, %s", c.name, next.waitsFor, data, c.want, c.data)
		}
	}
}
