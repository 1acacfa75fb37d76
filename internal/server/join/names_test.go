package join

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// TestFoundByNumber: servers found one cluster although their files have different addresses for the same server. Each
// one reaches the others by its own file.
func TestFoundByNumber(t *testing.T) {
	first, second := ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:2888:3888"), ensemble(t, "2", "zoo1:12888:3888", "localhost:2888:3888")
	a, errA := cluster.DeriveFounding(FoundingFlags(first))
	b, errB := cluster.DeriveFounding(FoundingFlags(second))
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	if diff := cmp.Diff(a.Founders(), b.Founders()); diff != "" || a.ClusterID != b.ClusterID || a.Self.ID == b.Self.ID {
		t.Errorf("cluster %x and %x, members %x and %x, founders (-1 +2):\n%s", a.ClusterID, b.ClusterID, a.Self.ID, b.Self.ID, diff)
	}
	for _, c := range []struct {
		cfg         config.Config
		other, want string
	}{{first, b.Self.PeerURLs[0], "http://zoo2:2888"}, {second, a.Self.PeerURLs[0], "http://zoo1:12888"}, {first, "http://10.0.0.1:1", "http://10.0.0.1:1"}, {first, "http://server.3:2888", ""}, {first, "http://server.example:2888", "http://server.example:2888"}} {
		if got := ResolveNames(&c.cfg, []string{c.other}); strings.Join(got, ",") != c.want {
			t.Errorf("%s reaches %s at %v, want %s", c.cfg.Name, c.other, got, c.want)
		}
	}
	// The data directory of a cluster that was founded by URLs is recognized too.
	old, err := cluster.DeriveFounding(FoundingFlags(second.ByURL()))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := FoundedBy(second, old.ClusterID); err != nil || again.ClusterID != old.ClusterID {
		t.Errorf("found %x, %v, want %x", again.ClusterID, err, old.ClusterID)
	}
}
