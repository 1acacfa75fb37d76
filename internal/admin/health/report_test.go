package health

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestMemberAtTwoURLs: a member that is asked at two of its URLs counts the first connection as a client when it
// answers at the second one. The connections of the caller are not shown.
func TestMemberAtTwoURLs(t *testing.T) {
	for _, clients := range [][]int{{2, 3}, {3, 2}} {
		answers := Answers{}
		for i, url := range []string{"http://n1:2379", "localhost:2379"} {
			answers[url] = Answer{URL: url, Status: api.Status{
				Member: api.MemberStatus{ID: 1, EtcdClients: clients[i]}, Cluster: api.ClusterStatus{Leader: 1, Members: []api.Member{{ID: 1}}},
			}}
		}
		if got := NewReport(answers, false, time.Time{}).Members[0].Status.EtcdClients; got != 2 {
			t.Errorf("answers with %v clients: status shows %d, want 2", clients, got)
		}
	}
}

// TestLabel: a member without a name is named by its first peer URL, or else by its id.
func TestLabel(t *testing.T) {
	urls := []string{"http://a:1", "http://b:1"}
	for _, c := range []struct {
		m    api.Member
		want string
	}{{api.Member{ID: 0xa, Name: "n1", PeerURLs: urls}, "n1"}, {api.Member{ID: 0xa, PeerURLs: urls}, "http://a:1"}, {api.Member{ID: 0xa}, "a"}} {
		if got := (&Member{Member: c.m}).Label(); got != c.want {
			t.Errorf("%+v is called %s, want %s", c.m, got, c.want)
		}
	}
	for _, c := range []struct {
		words []string
		want  string
	}{{nil, ""}, {[]string{"a"}, "a"}, {[]string{"a", "b"}, "a and b"}, {[]string{"a", "b", "c"}, "a, b and c"}} {
		if got := Listed(c.words); got != c.want {
			t.Errorf("%q are listed as %s, want %s", c.words, got, c.want)
		}
	}
}

// TestPartialPartition: a member that only a follower reaches is not shown as ok.
func TestPartialPartition(t *testing.T) {
	answers, members := Answers{}, []api.Member{{ID: 1, Present: new(true)}, {ID: 2, Present: new(true)}, {ID: 3, Present: new(false)}}
	for id, leader := range map[api.ID]api.ID{1: 1, 2: 1, 3: 0} {
		answers[id.String()] = Answer{Status: api.Status{Member: api.MemberStatus{ID: id}, Cluster: api.ClusterStatus{Leader: leader, Members: members}}}
	}
	for _, m := range NewReport(answers, false, time.Time{}).Members {
		if (m.Status.WaitsFor == cutOff) != (m.ID == 3) {
			t.Errorf("member %v waits for %q", m.ID, m.Status.WaitsFor)
		}
	}
}
