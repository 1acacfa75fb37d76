package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// writeServers writes the configuration files of ZooKeeper's servers. The members have these numbers, in order.
func writeServers(t *testing.T, members []*harness.Member, numbers ...int) {
	t.Helper()
	var list []string
	for i, m := range members {
		if len(members) > 1 {
			list = append(list, fmt.Sprintf("server.%d=%s:3888", numbers[i], m.Peer))
		}
	}
	for i, m := range members {
		_, port, _ := net.SplitHostPort(m.ZooKeeper)
		file := []string{"tickTime=2000", "initLimit=10", "syncLimit=5", "dataDir=" + m.DataDir, "clientPort=" + port, "clientPortAddress=127.0.0.1", "4lw.commands.whitelist=*", "admin.enableServer=false"}
		if err := os.MkdirAll(m.DataDir, 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range map[string]string{harness.UseZooKeeperFile(m): strings.Join(append(file, list...), "\n"), filepath.Join(m.DataDir, "myid"): fmt.Sprint(numbers[i])} {
			if err := os.WriteFile(name, []byte(text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestServersWithOtherNumbers gives a server another number in the files. With its old data it must continue as the
// same member, and must not be removed to make room for itself. A number of another server must be refused: it is a
// mistake, or the directory is a copy.
func TestServersWithOtherNumbers(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	writeServers(t, c.Members, 1, 2, 3)
	c.Start()
	waittest.Eventually(t, "the cluster takes lists", func() string {
		for _, m := range c.Members {
			if m.Logged("feature level raised") != "" {
				return ""
			}
		}
		return "not yet"
	})
	c.Terminate()
	c.Start() // and each has published its list
	writeServers(t, c.Members, 1, 2, 4)
	for _, m := range c.Members {
		m.Terminate()
		m.Start()
		m.WaitReady()
	}
	waitLogged(t, c.Leader(), "server.4 is to start without data at its address")
	for _, m := range c.Members {
		put(t, dialEtcd(t, m), "a", "1")
	}
	expectAddresses(t, c)

	c.Members[2].Terminate()
	writeServers(t, c.Members, 1, 3, 2)
	c.Members[2].Start()
	c.Members[2].WaitRefused("belongs to server.3, but the file myid says that this is server.2: correct myid")
}

// TestGrowingFromOne adds two servers to a single one, and starts all at the same moment. The new ones must not found a
// cluster of their own while the first one reads its data.
func TestGrowingFromOne(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	first := c.Members[0]
	writeServers(t, c.Members[:1], 1)
	first.Start()
	first.WaitReady()
	waitLogged(t, first, "feature level raised")
	first.Terminate()
	first.Start()
	first.WaitReady()
	put(t, dialEtcd(t, first), "a", "1")
	first.Terminate()
	writeServers(t, c.Members, 1, 2, 3)
	c.Start()
	if got := get(t, dialEtcd(t, c.Members[2]), "a"); got != "1" {
		t.Errorf("the key has %q at a new server", got)
	}
	expectAddresses(t, c)
}
