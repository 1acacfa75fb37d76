package join

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// A member that its cluster has refused may have the last data that exist. So it does not found a cluster, even if all
// others have no data, and it keeps the others from doing so.
func TestRefusedMemberFoundsNothing(t *testing.T) {
	t.Parallel()
	address := "http://" + freeAddress(t)
	flags := []string{"auto-join=true", "initial-cluster=n1=" + address + ",n2=http://n2:2380"}
	refused := joiner{cfg: load(t, append(flags, "name=n1", "listen-peer-urls="+address, "initial-advertise-peer-urls="+address)...), former: cluster.Identity{ClusterID: 10, MemberID: 1}}
	refused.founder = newFounder(cluster.Directory{}, slog.New(slog.DiscardHandler))
	empty := Answer{Address: "http://n2:2380", JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: 10}}
	if next := refused.decide([]Answer{empty}); !strings.Contains(next.waitsFor, "keeps its data until") {
		t.Errorf("nobody else has data, and it waits: %q", next.waitsFor)
	}
	stop, err := refused.serveQuestions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	other := joiner{cfg: load(t, append(flags, "name=n2", "initial-advertise-peer-urls=http://n2:2380")...), founding: cluster.Founding{ClusterID: 10}}
	if next := other.decide(other.ask(t.Context(), []config.Member{{Name: "n1", PeerURLs: []string{address}}}, cluster.Proposal{})); !strings.Contains(next.waitsFor, "the cluster has data but does not serve") {
		t.Errorf("the other one waits: %q", next.waitsFor)
	}
}
