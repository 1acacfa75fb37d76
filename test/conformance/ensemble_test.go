package conformance

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// ensemble starts three servers with the files of ZooKeepers. They are ZooKeepers, or okapis if name says so.
func ensemble(t *testing.T, name string) *harness.Cluster {
	cluster := harness.NewEnsemble(t, harness.RequireJars(t), 3)
	for _, m := range cluster.Members {
		// The password is super:secret.
		harness.Configure(m, "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=")
		if name == "okapi" {
			harness.ReplaceByOkapi(m, tools)
		}
	}
	return cluster
}

// reconfigure changes the members of a cluster, through one of its servers.
func reconfigure(t *testing.T, at *harness.Member, joining, leaving []string) {
	t.Helper()
	super := connectZK(t, at.ZooKeeper)
	if err := super.AddAuth("digest", []byte("super:secret")); err != nil {
		t.Fatal(err)
	}
	if _, err := super.IncrementalReconfig(joining, leaving, -1); err != nil {
		t.Fatal(err)
	}
}

// TestZKClientFindsAllServers starts two of three servers with the files of a ZooKeeper, and adds a fourth that does
// not run. In /zookeeper/config, clients must find the addresses of all four, at a ZooKeeper and at okapi.
func TestZKClientFindsAllServers(t *testing.T) {
	said := map[string][]string{}
	for _, name := range []string{"zookeeper", "okapi"} {
		t.Run(name, func(t *testing.T) {
			cluster := ensemble(t, name)
			for _, m := range cluster.Members[:2] {
				m.Start()
			}
			for _, m := range cluster.Members[:2] {
				m.WaitReady()
			}
			client := connectZK(t, cluster.Members[0].ZooKeeper)
			note := func(servers int) {
				waittest.Eventually(t, "all servers have an address for clients", func() string {
					data, _, err := client.Get("/zookeeper/config")
					text := regexp.MustCompile(`(?m)^(server\.\d+=[^:]+:\d+):\d+:`).ReplaceAllString(string(data), "$1:")
					for i, m := range cluster.Members {
						text = strings.ReplaceAll(strings.ReplaceAll(text, m.Peer, fmt.Sprintf("peer%d", i+1)), m.ZooKeeper, fmt.Sprintf("clients%d", i+1))
					}
					if strings.Count(text, ";") != servers {
						return fmt.Sprintf("%s, %v", text, err)
					}
					text, _, _ = strings.Cut(text, "\nversion=")
					said[name] = append(said[name], text)
					return ""
				})
			}
			note(3)
			reconfigure(t, cluster.Members[1], []string{"server.4=127.0.0.1:1:2:observer;127.0.0.1:3"}, nil)
			note(4)
		})
	}
	if diff := cmp.Diff(said["zookeeper"], said["okapi"]); diff != "" || len(said["okapi"]) != 2 {
		t.Errorf("-zookeeper +okapi:\n%s", diff)
	}
}

// TestZKClientFollowsMembers checks that a client of Curator that knows one server stays connected while servers are
// stopped, removed and added.
func TestZKClientFollowsMembers(t *testing.T) {
	cluster := ensemble(t, "okapi")
	cluster.Start()
	jars := harness.RequireJars(t)
	first, addresses := cluster.Members[0], []string{}
	for _, m := range cluster.Members {
		addresses = append(addresses, m.ZooKeeper)
	}
	client := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"), "clients/CuratorFollower.java", first.ZooKeeper)
	client.WaitDelay = time.Second
	orders, err := client.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := client.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		missing(t, fmt.Sprintf("no Java: apt-get install default-jdk-headless: %v", err))
	}
	lines := bufio.NewScanner(answers)
	want := func(what string, servers ...string) {
		t.Helper()
		servers = slices.Sorted(slices.Values(servers))
		if _, err := fmt.Fprintln(orders, len(servers)); err != nil {
			t.Fatal(err)
		}
		if !lines.Scan() || lines.Text() != strings.Join(servers, ",") {
			t.Fatalf("%s: the client knows %q, want %q", what, lines.Text(), servers)
		}
	}
	want("at first", addresses...)
	first.Kill()
	want("its server has ended", addresses...)
	reconfigure(t, cluster.Members[1], nil, []string{"1"})
	want("its server has left", addresses[1:]...)
	reconfigure(t, cluster.Members[1], []string{"server.4=127.0.0.1:1:2:observer;127.0.0.1:3"}, nil)
	want("a server has joined", append(addresses[1:], "127.0.0.1:3")...)
	_ = orders.Close()
	if err := client.Wait(); err != nil {
		t.Error(err)
	}
}
