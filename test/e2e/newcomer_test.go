package e2e

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// waitLogged waits until a member has logged a line with this text, and returns it.
func waitLogged(t *testing.T, m *harness.Member, text string) (line string) {
	t.Helper()
	waittest.Eventually(t, m.Name+" says "+text, func() string {
		if line = m.Logged(text); line == "" {
			return "its log ends with " + m.LogTail()
		}
		return ""
	})
	return line
}

// follow runs the okapi command that a line in a member's log recommends.
func follow(t *testing.T, line string, at *harness.Member) {
	t.Helper()
	_, command, _ := strings.Cut(line, `command="okapi `)
	command, _, found := strings.Cut(command, `"`)
	if !found {
		t.Fatalf("no command in %s", line)
	}
	if answer := tools.RunOkapi(t, append(strings.Fields(command), "--endpoints", "http://"+at.Client)...); answer.Failed() {
		t.Fatalf("%s: %v", command, answer)
	}
}

// TestNewcomerWaits starts a member without data whose --initial-cluster names an existing cluster, with
// --initial-cluster-state new. It must not found a second cluster. It must say what to do, and then join.
func TestNewcomerWaits(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	first := c.Members[0]
	put(t, dialEtcd(t, first), "a", "1")
	fourth := c.Add()
	initial := fourth.Name + "=http://" + fourth.Peer
	for _, m := range c.Members[:3] {
		initial += "," + m.Name + "=http://" + m.Peer
	}
	fourth.Join("--initial-advertise-peer-urls", "http://"+fourth.Peer, "--initial-cluster", initial, "--initial-cluster-state", "new")
	fourth.Start()
	line := waitLogged(t, fourth, "the cluster does not have this member yet")
	if files := fingerprint(t, fourth.DataDir); len(files) > 0 {
		t.Errorf("it has begun to write: %v", files)
	}
	follow(t, line, first)
	fourth.WaitReady()
	if got := get(t, dialEtcd(t, fourth), "a"); got != "1" {
		t.Errorf("the key has %q at the new member", got)
	}
	fourth.Terminate() // it continues with the same flags
	fourth.Start()
	fourth.WaitReady()

	// A member that has lost its data says so, and takes its old place.
	third := c.Members[2]
	third.Kill()
	remove(t, third.DataDir)
	third.Start()
	follow(t, waitLogged(t, third, "the cluster has this member with another data directory"), first)
	third.WaitReady()
	if got := get(t, dialEtcd(t, third), "a"); got != "1" {
		t.Errorf("the key has %q at the member that was replaced", got)
	}
}

// TestLostMajorityWaits starts two members that have lost their data while the third, which has its own, is restarted.
// They must not found a cluster.
func TestLostMajorityWaits(t *testing.T) {
	c := harness.NewCluster(t, tools, 3, "--initial-cluster-wait", "1h")
	c.Start()
	lost, kept := c.Members[:2], c.Members[2]
	c.Terminate()
	kept.Start()
	waitLogged(t, kept, "not serving yet")
	for _, m := range lost {
		remove(t, m.DataDir)
		m.Start()
		waitLogged(t, m, "the cluster has this member with another data directory")
	}
	kept.Terminate()
	for _, m := range lost {
		waitLogged(t, m, "a cluster with data answered before")
		if files := fingerprint(t, m.DataDir); len(files) > 0 {
			t.Errorf("%s has begun to write: %v", m.Name, files)
		}
	}
}

// TestLateDataAreAwaited starts two members that have lost their data, and much later the third, which has everything.
// The two must not serve an empty cluster before, and must then find the data.
func TestLateDataAreAwaited(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	lost, kept := c.Members[:2], c.Members[2]
	c.Terminate()
	for _, m := range lost {
		remove(t, m.DataDir)
		m.Start()
	}
	for _, m := range lost {
		waitLogged(t, m, "missing="+kept.Name)
	}
	kept.Start()
	for _, m := range lost {
		waitLogged(t, m, "the cluster has this member with another data directory")
	}
}

// TestFoundersWait starts three new members. They must serve as soon as the last one starts. Two of them must start
// without the third after a time, or if the operator says so, and it must join them later.
func TestFoundersWait(t *testing.T) {
	for _, end := range []struct{ name, wait string }{{"the third starts", "1h"}, {"the operator ends it", "1h"}, {"it has a limit", "2s"}} {
		t.Run(end.name, func(t *testing.T) {
			c := harness.NewCluster(t, tools, 3, "--initial-cluster-wait", end.wait)
			for _, m := range c.Members[:2] {
				m.Start()
			}
			waitLogged(t, c.Members[1], "missing="+c.Members[2].Name)
			if end.name == "the operator ends it" {
				tools.Bootstrap(t, c.Members[0])
			}
			if end.name != "the third starts" {
				c.Members[0].WaitReady()
				c.Members[1].WaitReady()
			}
			c.Start()
		})
	}
}
