package registry_test

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	stormInstances = flag.Int("storm.instances", 50, "instances that restart at once")
	stormWatchers  = flag.Int("storm.watchers", 5, "clients that watch the service")
	stormTTL       = flag.Duration("storm.ttl", 10*time.Second, "TTL of sessions and leases")
	stormWindow    = flag.Duration("storm.window", 0, "count the load for at least this long, so that it includes the end of the old sessions")
	stormLimit     = flag.Duration("storm.limit", patience, "how long the watchers may take to see all instances")
	stormCurator   = flag.Int("storm.curator", 0, "also run Curator's discovery, whose instances share this many clients: each has several threads")
)

// A contender is a library with a protocol.
type contender struct {
	name    string
	url     func(...*harness.Member) string
	command func(job) *exec.Cmd
	clients int
	// own is true for the package registry. Only its results can fail the test.
	own bool
}

// All instances of a service crash and start again at once: first alone, and then together with the members. Each
// contender gets a new okapi of three members.
func TestStorm(t *testing.T) {
	n := *stormInstances
	contenders := []contender{
		{"registry, zk", zooKeeperURL, goChild("registry"), n, true},
		{"registry, etcd", etcdURL, goChild("registry"), n, true},
		{"etcd naming", etcdURL, goChild("naming"), n, false},
	}
	if *stormCurator > 0 {
		contenders = append(contenders, contender{"Curator discovery", zooKeeperURL, curatorChild(t), min(n, *stormCurator), false})
	}
	rows := []string{
		"| Library | Clients | Restart of | All seen | Old ones gone | Load counted for | CPU of members | Requests |",
		"|---|---|---|---|---|---|---|---|",
	}
	for _, c := range contenders {
		t.Run(c.name, func(t *testing.T) { rows = append(rows, storms(t, c)...) })
	}
	t.Logf("%d instances, %d watchers, TTL %v:\n%s", n, *stormWatchers, *stormTTL, strings.Join(rows, "\n"))
}

func curatorChild(t *testing.T) func(job) *exec.Cmd {
	jars, err := harness.Jars("discovery")
	if err != nil {
		t.Fatal(err)
	}
	return func(j job) *exec.Cmd {
		// The names of 20,000 znodes do not fit into the default buffer.
		args := []string{"-XX:+UseSerialGC", "-Xms512m", "-Djute.maxbuffer=16777216", "-Dslf4j.internal.verbosity=ERROR", "-cp", filepath.Join(jars, "*"), "clients/Discovery.java"}
		return exec.Command("java", append(args, j.args()...)...)
	}
}

func storms(t *testing.T, c contender) (rows []string) {
	cluster := harness.NewCluster(t, tools, 3, "--zookeeper-max-client-cnxns", "0", "--log-level", "error")
	cluster.Start()
	url := c.url(cluster.Members...)
	watchers := startChild(t, c.command(job{"watchers", url, "storm", *stormInstances, *stormWatchers, *stormTTL}))
	var running *child
	for round, restart := range []string{"", "instances", "instances and members"} {
		next := startChild(t, c.command(job{"instances", url, "storm", *stormInstances, c.clients, *stormTTL}))
		var before load
		if restart == "instances and members" {
			cluster.Kill()
		} else {
			before = loadOf(t, cluster)
		}
		if running != nil {
			t.Logf("round %d: the instances used %v of CPU", round, running.end())
		}
		running = next

		began := time.Now()
		watchers.send(round + 1)
		running.send(round + 1)
		for _, m := range cluster.Members {
			if !m.Running() {
				m.Start()
			}
		}
		seen, clean := timeUntil(t, watchers, "seen", began), timeUntil(t, watchers, "clean", began)
		if restart != "" {
			time.Sleep(time.Until(began.Add(*stormWindow)))
			after := loadOf(t, cluster)
			rows = append(rows, fmt.Sprintf("| %s | %d | %s | %s | %s | %.0f s | %.1f s | %.0f |",
				c.name, c.clients, restart, seen, clean, time.Since(began).Seconds(), after.cpuSeconds-before.cpuSeconds, after.requests-before.requests))
		}
		if clean == tooLate {
			if c.own {
				t.Errorf("round %d: the watchers do not have the new list after %v", round+1, *stormLimit)
			}
			t.Logf("round %d: the instances used %v of CPU, and the watchers %v", round+1, running.end(), watchers.end())
			return append(rows, fmt.Sprintf("| %s | %d | given up in round %d of 3 | | | | | |", c.name, c.clients, round+1))
		}
		t.Logf("round %d: all seen after %s", round+1, seen)
	}
	if c.name == "Curator discovery" {
		wantListed(t, url)
	}
	return rows
}

const tooLate = "too late"

func timeUntil(t *testing.T, watchers *child, word string, began time.Time) string {
	ctx, cancel := context.WithDeadline(t.Context(), began.Add(*stormLimit))
	defer cancel()
	if !watchers.prints(ctx, word) {
		return tooLate
	}
	return fmt.Sprintf("%.1f s", time.Since(began).Seconds())
}

// wantListed checks that the package reads the entries of the real Curator.
func wantListed(t *testing.T, url string) {
	list, err := open(t, url, longTTL, nil).Lookup(limited(t), "storm")
	if err != nil || len(list.Instances) == 0 || list.Instances[0].Status != registry.Up {
		t.Errorf("%d of Curator's instances are listed (%v), want them up", len(list.Instances), err)
	}
}

// load is what the members have done since their start. Requests include pings and renewals.
type load struct{ cpuSeconds, requests float64 }

func loadOf(t *testing.T, cluster *harness.Cluster) (sum load) {
	t.Helper()
	for _, m := range cluster.Members {
		var metrics string
		waittest.Eventually(t, "metrics of "+m.Name, func() string {
			var err error
			if metrics, err = harness.Metrics(m); err != nil || !strings.Contains(metrics, "process_cpu_seconds_total") {
				return fmt.Sprint("no metrics: ", err)
			}
			return ""
		})
		for line := range strings.Lines(metrics) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " ")+1:]), 64)
			switch line[:max(0, strings.IndexAny(line, " {"))] {
			case "process_cpu_seconds_total":
				sum.cpuSeconds += value
			case "packets_received", "grpc_server_msg_received_total":
				sum.requests += value
			}
		}
	}
	return sum
}
