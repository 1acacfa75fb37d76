package upkeep

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestCanFoundAgain: a member gives up its directory only if its next start founds a cluster with the same founders.
func TestCanFoundAgain(t *testing.T) {
	for name, c := range map[string]struct {
		cfg     config.Config
		derived uint64
		want    bool
	}{
		"the same flags": {config.Config{InitialClusterState: config.StateNew}, 9, true}, "other flags": {config.Config{InitialClusterState: config.StateNew}, 8, false},
		"it would join": {config.Config{InitialClusterState: config.StateExisting}, 9, false}, "it looks in DNS": {config.Config{InitialClusterState: config.StateNew, DiscoverySRV: "x"}, 8, true},
		"it asks Kubernetes": {config.Config{InitialClusterState: config.StateNew, StatefulSet: "x"}, 8, true},
	} {
		m := &Member{Member: &boot.Member{Config: c.cfg, Founding: cluster.Founding{ClusterID: c.derived}, Agreed: cluster.Acceptor{Derived: 9}}}
		if got := m.canFoundAgain(); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
