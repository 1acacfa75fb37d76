package conformance

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// stopServers stops the servers of a ZooKeeper, and returns their configurations.
func stopServers(t *testing.T, c *harness.Cluster) (files map[string]string) {
	t.Helper()
	files = map[string]string{}
	leader := c.Members[0]
	if c.Members[0].Mode() != "observer" {
		leader = c.Leader()
	}
	for _, m := range append(c.Others(leader), leader) {
		m.Signal(syscall.SIGTERM)
		_ = m.WaitEnd() // Java ends with a status that names the signal.
		text, err := os.ReadFile(m.DataDir + ".cfg")
		if err != nil {
			t.Fatal(err)
		}
		files[m.DataDir+".cfg"] = string(text)
	}
	return files
}

// observeOkapi gives stopped servers of a ZooKeeper the lines that okapi follow back prints.
func observeOkapi(t *testing.T, files map[string]string, servers, lines string) {
	t.Helper()
	dynamic := regexp.MustCompile(`(?m)^dynamicConfigFile=.*$`)
	for name, text := range files {
		text = regexp.MustCompile(`(?m)^(sslQuorum|quorum\.auth\.).*$`).ReplaceAllString(text, "")
		text = dynamic.ReplaceAllString(text, strings.ReplaceAll(servers, ":participant", ":observer")+lines)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func restoreFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		succeed(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

// observerPorts returns a value for --listen-zookeeper-observers.
func observerPorts(t *testing.T) string {
	_, elections, _ := strings.Cut(harness.FreeAddress(t), ":")
	return harness.FreeAddress(t) + ":" + elections
}

// serverLines returns the server lines with which an ensemble was made.
func serverLines(t *testing.T, c *harness.Cluster) string {
	lines, err := os.ReadFile(c.Members[0].DataDir + ".cfg.dynamic")
	succeed(t, err)
	return string(lines)
}

// loadAll makes changes at several servers at the same time.
func loadAll(t *testing.T, long time.Duration, servers ...string) {
	stop := make(chan struct{})
	var load sync.WaitGroup
	for i, at := range servers {
		load.Go(func() { writeUntil(t, stop, uint64(i), at) })
	}
	time.Sleep(long)
	close(stop)
	load.Wait()
}

// giveBackUnderLoad gives the znodes back while clients that know all servers write. When okapi takes no writes, they
// move to the old servers. These must not lose their connections with okapi by that.
func giveBackUnderLoad(t *testing.T, from *harness.Cluster, servers []string, undo func() string) {
	t.Helper()
	lost := func() (n int) {
		for _, m := range from.Members {
			n += strings.Count(harness.Log(m), "an observer of this cluster has lost its connection")
		}
		return n
	}
	stop := make(chan struct{})
	var load sync.WaitGroup
	for number := range uint64(6) {
		load.Go(func() { writeUntil(t, stop, number, servers...) })
	}
	time.Sleep(time.Second) // in which they write
	before := lost()
	waittest.Eventually(t, "okapi gives the znodes back", undo)
	time.Sleep(2 * time.Second) // in which they move
	if now := lost(); now > before {
		t.Errorf("old servers have lost their connection %d times while their clients wrote", now-before)
	}
	close(stop)
	t.Cleanup(load.Wait) // Their last requests wait until the old servers stop.
}

// TestWayBackToZooKeeper takes over from a real ZooKeeper, lets its servers follow okapi under load while okapi loses its
// leader, and gives the znodes back to them. Clients keep their sessions all the time.
func TestWayBackToZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	old := harness.NewEnsemble(t, harness.RequireJars(t), 3)
	// Curator gives up its session after this time without a server. Three busy JVMs can take a minute to start.
	const sessionTimeoutMS = "180000"
	var clients, peers []string
	for _, m := range old.Members {
		harness.Configure(m, "minSessionTimeout="+sessionTimeoutMS, "maxSessionTimeout="+sessionTimeoutMS)
		clients, peers = append(clients, m.ZooKeeper), append(peers, m.Peer)
	}
	old.Start()
	to := harness.NewCluster(t, tools, 3, append([]string{"--follow-zookeeper", strings.Join(peers, ",")}, harness.LikeZooKeeper...)...)
	for _, m := range to.Members {
		harness.Set(m, "--listen-zookeeper-observers", observerPorts(t))
		harness.Set(m, "--log-level", "info")
		harness.Set(m, "--zookeeper-min-session-timeout", sessionTimeoutMS)
		harness.Set(m, "--zookeeper-max-session-timeout", sessionTimeoutMS)
	}
	to.Start()
	waittest.Eventually(t, "okapi follows", func() string {
		if now := followStatus(t, to.Members[0]); now.Phase != "following" || now.Server == "" {
			return fmt.Sprintf("%+v", now)
		}
		return ""
	})
	addresses := append([]string{}, clients...)
	for _, m := range to.Members {
		addresses = append(addresses, m.ZooKeeper)
	}
	owner := connectZK(t, addresses...)
	if _, err := owner.Create("/mine", []byte("1"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	okapi := func(args ...string) string {
		t.Helper()
		answer := tools.RunOkapi(t, append(args, "--endpoints", to.Members[0].Client)...)
		if answer.Failed() {
			return answer.String()
		}
		return ""
	}
	files := stopServers(t, old)
	waittest.Eventually(t, "okapi takes over", func() string { return okapi("follow", "finish") })

	lines := tools.RunOkapi(t, "follow", "back", "--endpoints", to.Members[0].Client)
	if lines.Failed() || !strings.Contains(lines.Out, "peerType=observer\n") || strings.Count(lines.Out, "\nserver.100") != 3 {
		t.Fatalf("okapi follow back: %v", lines)
	}
	observeOkapi(t, files, serverLines(t, old), lines.Out)
	if answer := okapi("follow", "undo"); !strings.Contains(answer, "0 of the 3 servers follow") {
		t.Errorf("okapi gives the znodes to servers that do not run: %s", answer)
	}
	old.Start()
	var load sync.WaitGroup
	load.Go(func() { loadAll(t, 8*time.Second, clients[0], clients[1], to.Members[0].ZooKeeper) })
	time.Sleep(2 * time.Second)
	leader := to.Leader()
	leader.Kill()
	time.Sleep(time.Second)
	leader.Start()
	leader.WaitReady()
	load.Wait()
	for _, m := range old.Members {
		m.WaitReady()
	}
	late := connectZK(t, addresses...)
	if _, err := late.Create("/late", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	want := describeZnodes(t, connectZK(t, to.Members[0].ZooKeeper))
	for _, at := range clients {
		waittest.Eventually(t, "the old servers have all znodes with their Stats", func() string { return cmp.Diff(want, describeZnodes(t, connectZK(t, at))) })
	}

	counting := startCounting(t, addresses)
	counting.waitCounting(t, late)
	giveBackUnderLoad(t, to, addresses, func() string { return okapi("follow", "undo") })
	stopServers(t, old)
	restoreFiles(t, files)
	began := time.Now()
	old.Start()
	waittest.Eventually(t, "the clients write again", func() string {
		_, err := owner.Set("/mine", []byte("2"), -1)
		_, lateErr := late.Set("/late", []byte("2"), -1)
		return message(errors.Join(err, lateErr))
	})
	t.Logf("clients write again %v after the start of the servers", time.Since(began))
	for path, c := range map[string]*zk.Conn{"/mine": owner, "/late": late} {
		if _, stat, err := connectZK(t, clients[2]).Get(path); err != nil || stat.EphemeralOwner != c.SessionID() {
			t.Errorf("%s belongs to %+v, %v; want the session %x", path, stat, err, c.SessionID())
		}
	}
	if config, _, err := connectZK(t, clients[0]).Get("/zookeeper/config"); err != nil || !strings.Contains(string(config), peers[0]) || strings.Contains(string(config), to.Members[0].Peer) {
		t.Errorf("clients are told of these servers: %s, %v", config, err)
	}
	following := func() string {
		if now := followStatus(t, to.Members[0]); now.Phase != "following" || now.Server == "" || now.Differs != "" {
			return fmt.Sprintf("%+v", now)
		}
		return ""
	}
	waittest.Eventually(t, "okapi follows again", following)
	counting.finish(t)
	loadAll(t, 3*time.Second, clients[0], to.Members[0].ZooKeeper, to.Members[1].ZooKeeper)
	waittest.Eventually(t, "okapi has the same znodes again", func() string {
		if why := following(); why != "" {
			return why
		}
		return cmp.Diff(describeZnodes(t, connectZK(t, clients[0])), describeZnodes(t, connectZK(t, to.Members[1].ZooKeeper)))
	})
}
