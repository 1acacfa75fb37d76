package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// waitVoters waits until the cluster has exactly the members with these names, all as voters.
func waitVoters(t *testing.T, at *harness.Member, names ...string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("the voters are %v", names), func() string {
		answer := tools.RunOkapi(t, "member", "list", "--json", "--endpoints", "http://"+at.Client)
		var list struct{ Members []struct{ Name, Role string } }
		if err := json.Unmarshal([]byte(answer.Out), &list); err != nil {
			return answer.String()
		}
		var have []string
		for _, m := range list.Members {
			have = append(have, m.Name)
			if m.Role != "voter" {
				have = append(have, "without a vote")
			}
		}
		if slices.Sort(have); !slices.Equal(have, names) {
			return fmt.Sprintf("they are %v", have)
		}
		return ""
	})
}

// joinsByItself makes a member join the founders of a cluster with --auto-join.
func joinsByItself(m *harness.Member, founders []*harness.Member) {
	var initial []string
	for _, f := range founders {
		initial = append(initial, f.Name+"=http://"+f.Peer)
	}
	m.Join("--initial-advertise-peer-urls", "http://"+m.Peer, "--initial-cluster", strings.Join(initial, ","))
}

// TestAutoJoin starts members with --auto-join, without a command for the cluster: two at once while the leader
// changes, one that was removed, and one that has lost its data. Nothing that was acknowledged may be lost.
func TestAutoJoin(t *testing.T) {
	c := harness.NewCluster(t, tools, 3, "--auto-join")
	c.Start()
	load := startLoad(t, "join", c.Others(c.Leader())[0])
	founders, all := c.Members[:3], []string{"n1", "n2", "n3", "n4", "n5"}
	fourth, fifth := c.Add(), c.Add()
	for _, m := range []*harness.Member{fourth, fifth} {
		joinsByItself(m, founders)
		m.Start()
	}
	leader := c.Leader()
	leader.Terminate()
	leader.Start()
	waitVoters(t, fifth, all...)

	if answer := tools.RunOkapi(t, "member", "remove", "n4", "--endpoints", "http://"+fifth.Client); answer.Failed() {
		t.Fatal(answer)
	}
	fourth.WaitRefused("was removed from the cluster")
	fourth.Start()
	waitVoters(t, fifth, all...)
	if left, _ := filepath.Glob(fourth.DataDir + "/okapi.former*"); len(left) > 0 {
		t.Errorf("its former data take room: %q", left)
	}

	fifth.Kill()
	remove(t, fifth.DataDir)
	fifth.Start()
	fifth.WaitReady()
	waitVoters(t, fourth, all...)
	load.end()
	load.check(fifth)
}

// TestAutoJoinFoundsNoSecondCluster starts a member that has lost its data while the members with data are down. In
// --initial-cluster there are otherwise only new members, which are a majority. It must not found a cluster with them.
func TestAutoJoinFoundsNoSecondCluster(t *testing.T) {
	c := harness.NewCluster(t, tools, 1, "--auto-join")
	c.Start()
	first, second, third := c.Members[0], c.Add(), c.Add()
	put(t, dialEtcd(t, first), "a", "1")
	first.Terminate()
	for _, m := range []*harness.Member{second, third} {
		joinsByItself(m, c.Members)
		m.Start()
	}
	for _, m := range []*harness.Member{second, third} {
		waitLogged(t, m, "it bootstraps a new cluster as soon as all members of --initial-cluster have started and none of them has data")
		files := fingerprint(t, m.DataDir)
		delete(files, m.DataDir)
		delete(files, filepath.Join(m.DataDir, ".okapi.missing")) // for okapi bootstrap
		if len(files) > 0 {
			t.Errorf("%s has begun to write: %v", m.Name, files)
		}
	}
	first.Start()
	waitVoters(t, first, "n1", "n2", "n3")
	if got := get(t, dialEtcd(t, third), "a"); got != "1" {
		t.Errorf("the key has %q at the new member", got)
	}
}
