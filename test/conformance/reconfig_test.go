package conformance

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// reconfig is a membership change. It has the changed members, or all of them in servers.
type reconfig struct {
	joining, leaving, members string
	// off is added to the current version of the configuration, if the change names a version.
	off   int64
	named bool
}

// TestZKClientReconfig sends the same reconfigurations to three ZooKeepers and three okapis, and compares the answers
// and the resulting configurations.
func TestZKClientReconfig(t *testing.T) {
	hash := sha1.Sum([]byte("super:secret"))
	digest := "super:" + base64.StdEncoding.EncodeToString(hash[:])
	said := map[string][]string{}
	for _, name := range []string{"zookeeper", "okapi"} {
		t.Run(name, func(t *testing.T) {
			var cluster *harness.Cluster
			if name == "okapi" {
				cluster = harness.NewCluster(t, tools, 3, "--zookeeper-super-digest", digest)
			} else {
				cluster = harness.NewEnsemble(t, harness.RequireJars(t), 3, "-Dzookeeper.DigestAuthenticationProvider.superDigest="+digest)
			}
			cluster.Start()
			said[name] = playReconfigs(t, cluster)
		})
	}
	if len(said) < 2 {
		t.Skip("skipped: there is nothing to compare with")
	}
	if diff := cmp.Diff(said["zookeeper"], said["okapi"]); diff != "" {
		t.Errorf("-zookeeper +okapi:\n%s", diff)
	}
}

func playReconfigs(t *testing.T, cluster *harness.Cluster) (said []string) {
	leader := cluster.Leader()
	g := goClient{t, cluster.Others(leader)[0].ZooKeeper}
	anybody, super := g.connect(), g.connect()
	g.must(super.AddAuth("digest", []byte("super:secret")))
	// Both must show the number, peer address and role of a server. okapi does not show ports for elections and
	// clients.
	ports := regexp.MustCompile(`(?m)^(server\.\d+=[^:]+:\d+):\d+:(\w+)(;.*)?$`)
	version := int64(0)
	note := func(what string, err error) {
		data, stat, failed := anybody.Get("/zookeeper/config")
		g.must(failed)
		if version = stat.Mzxid; !strings.HasSuffix(string(data), fmt.Sprintf("\nversion=%x", version)) || stat.Version != -1 {
			t.Errorf("%s: the configuration is %q, with the zxid %x and version %d", what, data, version, stat.Version)
		}
		text, _, _ := strings.Cut(ports.ReplaceAllString(string(data), "$1:$2"), "\nversion=")
		for i, m := range cluster.Members {
			text = strings.ReplaceAll(text, m.Peer, fmt.Sprintf("peer%d", i+1))
		}
		said = append(said, fmt.Sprintf("%s: %v\n%s", what, err, text))
	}
	note("at first", nil)
	_, _, changes, err := anybody.GetW("/zookeeper/config")
	g.must(err)
	_, err = anybody.IncrementalReconfig([]string{"server.4=127.0.0.1:1:2:observer;3"}, nil, -1)
	note("by anybody", err)
	first, _, err := anybody.Get("/zookeeper/config")
	g.must(err)
	whole, _, _ := strings.Cut(string(first), "\nversion=")
	for _, r := range []reconfig{
		{joining: "server.4=127.0.0.1:1:2:observer;3"},
		{leaving: "4", named: true, off: 1},
		{leaving: "4", named: true},
		{leaving: "77"},
		{joining: "server.4=127.0.0.1:1:2;3"},
		{joining: "server.5=127.0.0.1:4:5;6"},
		{joining: "server.6=127.0.0.1:7:8;9"}, // three of six are not a majority
		{joining: "server.4=127.0.0.1:1:2:observer;3", leaving: "5"},
		{joining: "server.6"},
		{joining: "server.6=127.0.0.1:7:8"},
		{joining: "server.6=127.0.0.1:7:7;8"},
		{joining: "server.6=127.0.0.1:7:8:king;9"},
		{joining: "server.x=127.0.0.1:7:8;9"},
		{joining: "server.6=127.0.0.1:7:8;65536"},
		{joining: "server.6=127.0.0.1:-7:8;9"},
		{joining: "server.6=127.0.0.1:7:9999999999;9"},
		{joining: "server.6=192.0.2.1:1:2;3,server.7=192.0.2.1:1:2;3"},
		{leaving: "x"},
		{leaving: "1,2,3"},
		{members: "color=red"},
		{members: strings.ReplaceAll(whole, "\n", ",")},
	} {
		from := int64(-1)
		if r.named {
			from = version + r.off
		}
		if r.members != "" {
			_, err = super.Reconfig(strings.Split(r.members, ","), from)
		} else {
			_, err = super.IncrementalReconfig([]string{r.joining}, []string{r.leaving}, from)
		}
		note(fmt.Sprintf("joining %q, leaving %q, all %v", r.joining, r.leaving, r.members != ""), err)
	}
	select {
	case e := <-changes:
		said = append(said, fmt.Sprintf("event %v of %s", e.Type, e.Path))
	case <-time.After(waittest.Deadline):
		t.Error("the watch of the configuration was not told of its changes")
	}
	number := strconv.Itoa(slices.Index(cluster.Members, leader) + 1)
	// A ZooKeeper may close the connection then, instead of an answer.
	waittest.Eventually(t, "the leader is removed", func() string {
		_, refused := super.IncrementalReconfig(nil, []string{number}, -1)
		data, _, unread := anybody.Get("/zookeeper/config")
		if unread != nil || strings.Contains(string(data), "server."+number+"=") {
			return fmt.Sprintf("%s (%v, %v)", data, refused, unread)
		}
		return ""
	})
	return said
}
