package join

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// A member beside a rescued backup joins only after an answer. Silence proves nothing.
func TestRescuedWritesNeedProof(t *testing.T) {
	reports := func(r cluster.Report) Answer {
		return Answer{JoinResponse: transport.JoinResponse{Founding: r.Encode()}}
	}
	member := func(clusterID, commit uint64) Answer {
		return reports(cluster.Report{Cluster: clusterID, Member: 7, Commit: commit, Members: []cluster.ReportedMember{{ID: 7}}})
	}
	silent, earlier := Answer{Err: transport.ErrSilent}, Answer{JoinResponse: transport.JoinResponse{Cluster: 10}}
	waiting, stateless := reports(cluster.Report{Cluster: 10, Commit: 50, Unapplied: true}), reports(cluster.Report{Cluster: 10, Member: 8})
	const lacks, unknown = "lacks writes", "no member has answered"
	for name, c := range map[string]struct {
		answers []Answer
		want    string
	}{
		"one member is current":            {[]Answer{member(10, 49), member(10, 50), silent}, ""},
		"an earlier release":               {[]Answer{earlier, silent}, ""},
		"older copies":                     {[]Answer{member(10, 49), member(11, 99), earlier, waiting}, lacks},
		"silence":                          {[]Answer{silent, silent}, unknown},
		"only members without their data":  {[]Answer{waiting, stateless}, unknown},
		"only a member of another cluster": {[]Answer{member(11, 99)}, unknown},
	} {
		got := explainLack(cluster.RescuedBackup{ClusterID: 10, Index: 50}, c.answers)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
