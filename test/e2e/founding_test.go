package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestFounders founds a cluster of two voters and an observer whose flags mix up the names of the other two. All must
// have the same list of members.
func TestFounders(t *testing.T) {
	cluster := harness.NewCluster(t, tools, 3)
	for i, m := range cluster.Members {
		names := []string{"n1", "n2", "n3"}
		a, b := (i+1)%3, (i+2)%3
		names[a], names[b] = names[b], names[a]
		var initial []string
		for k, other := range cluster.Members {
			initial = append(initial, names[k]+"=http://"+other.Peer)
		}
		m.Join("--initial-advertise-peer-urls", "http://"+m.Peer, "--initial-cluster", strings.Join(initial, ","), "--initial-observers", names[2])
	}
	cluster.Start()
	if mode := cluster.Members[2].Mode(); mode != "observer" {
		t.Errorf("the third is %s", mode)
	}
	put(t, dialEtcd(t, cluster.Members[2]), "a", "1")
	told := make([]string, 3)
	waittest.Eventually(t, "all members tell of the same servers", func() string {
		for i, m := range cluster.Members {
			config, _, err := dialZooKeeper(t, m).Get("/zookeeper/config")
			if err != nil {
				t.Fatal(err)
			}
			told[i] = string(config)
		}
		if slices.Equal(told, []string{told[0], told[0], told[0]}) && strings.Count(told[0], ":observer") == 1 {
			return ""
		}
		return fmt.Sprintf("%q", told)
	})
}
