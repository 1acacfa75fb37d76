package e2e

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// expectAddresses waits until the cluster has exactly these members, at their current addresses.
func expectAddresses(t *testing.T, c *harness.Cluster) {
	t.Helper()
	waittest.Eventually(t, "the cluster has all addresses", func() string {
		for _, at := range c.Members {
			list := tools.RunOkapi(t, "member", "list", "--endpoints", "http://"+at.Client)
			for _, m := range c.Members {
				if list.Failed() || strings.Count(list.Out, "http://"+m.Peer+" ") != 1 {
					return m.Name + " is at " + m.Peer + ", and the list of " + at.Name + " is\n" + list.String()
				}
			}
		}
		return ""
	})
}

// TestMembersMove starts members at other addresses, without a command for the cluster: a follower, the leader, then
// all at once. They must find each other.
func TestMembersMove(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	put(t, dialEtcd(t, c.Members[0]), "a", "1")
	for _, m := range []*harness.Member{c.Others(c.Leader())[0], c.Leader()} {
		m.Terminate()
		harness.Move(m)
		m.Start()
		m.WaitReady()
		expectAddresses(t, c)
	}
	c.Kill()
	var initial []string
	for _, m := range c.Members {
		harness.Move(m)
		initial = append(initial, m.Name+"=http://"+m.Peer)
	}
	// It is enough if one finds the others.
	harness.Set(c.Members[2], "--initial-cluster", strings.Join(initial, ","))
	c.Start()
	if got := get(t, dialEtcd(t, c.Members[0]), "a"); got != "1" {
		t.Errorf("the key has %q", got)
	}
	expectAddresses(t, c)
	if line := c.Members[2].Logged("is not in the same cluster as the others in --initial-cluster"); line != "" {
		t.Error(line)
	}
}

// TestAddressesThatReachNobody starts members with advertised addresses where nothing answers. The others must find
// them at their old addresses, and their logs must say what is wrong.
func TestAddressesThatReachNobody(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	put(t, dialEtcd(t, c.Members[0]), "a", "1")
	for host, wrong := range map[string]string{"http://0.0.0.0:": "others cannot connect to 0.0.0.0", "http:/127.0.0.1:": "want a URL"} {
		c.Terminate()
		for _, m := range c.Members {
			harness.Set(m, "--initial-advertise-peer-urls", host+strings.TrimPrefix(m.Peer, "127.0.0.1:"))
		}
		c.Start()
		if got := get(t, dialEtcd(t, c.Members[0]), "a"); got != "1" {
			t.Errorf("%s: the key has %q", host, got)
		}
		waitLogged(t, c.Members[0], wrong)
	}
	expectAddresses(t, c)
}
