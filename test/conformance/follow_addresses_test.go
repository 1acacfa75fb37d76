package conformance

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// okapi knows only the first server, and the other two replace that one.
func TestFollowFindsAddedServers(t *testing.T) {
	t.Parallel()
	ensemble := startEnsemble(t, 3, "-Dzookeeper.skipACL=yes")
	first, others := ensemble.Members[0], strings.Fields(serverLines(t, ensemble))[1:]
	reconfigure := func(at *harness.Member, joining []string, leaving ...string) {
		conn := connectZK(t, at.ZooKeeper)
		defer conn.Close()
		waittest.Eventually(t, "the servers change", func() string { return message(errorOf(conn.IncrementalReconfig(joining, leaving, -1))) })
	}
	reconfigure(first, nil, "2", "3")
	o := startTrial(t, 1, "--follow-zookeeper", first.Peer)
	reconfigure(first, others)
	o.awaitSuccess("put /added 1") // The copy has the new servers then.
	o.Terminate()
	reconfigure(ensemble.Members[1], nil, "1")
	first.Kill()
	o.Start()
	o.await("equal at", "follow status")
	o.awaitSuccess("put /forwarded 1")
}

// A Java client moves to okapi with its session. The cutover would refuse if it had stayed at the ZooKeeper.
func TestFollowUpdateServerList(t *testing.T) {
	t.Parallel()
	server := startEnsemble(t, 1).Members[0]
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	jars := filepath.Join(harness.RequireJars(t), "*")
	client := exec.CommandContext(t.Context(), "java", "-cp", jars, "clients/MoveSession.java", server.ZooKeeper, o.Members[0].ZooKeeper)
	client.Stderr = t.Output()
	succeed(t, client.Start())
	t.Cleanup(func() { _ = client.Wait() }) // The context kills it.
	o.await("arrived", "get /moved")
	o.await("belong to this cluster now", "follow finish")
	o.want("arrived", "get /moved")
}

// After forget, okapi does not mind a ZooKeeper at the old addresses.
func TestFollowForget(t *testing.T) {
	t.Parallel()
	o := startTrial(t, 1, "--follow-zookeeper", startEnsemble(t, 1).Members[0].Peer)
	o.want("take over first", "follow forget")
	o.awaitSuccess("put /a kept")
	o.await("belong to this cluster now", "follow finish")
	o.await("still runs", "status")
	if answer := o.run("follow forget"); answer.Failed() {
		t.Fatal(answer)
	}
	waittest.Until(t, "the warning ends", func() bool {
		status := o.run("status").Out
		return strings.Contains(status, "Remove the flag") && !strings.Contains(status, "still runs")
	})
	o.want("kept", "get /a")
}

// The etcd advertises an address for other machines, and okapi listens only on loopback. Nothing connects there.
func TestFollowRehearsalNamesNarrowAddresses(t *testing.T) {
	t.Parallel()
	const warning = "Clients on other machines reach the etcd, but not"
	o, etcd := startEtcdTrial(t)
	if answer := o.run("follow finish --dry-run"); answer.Failed() || strings.Contains(answer.Out, warning) {
		t.Error(answer)
	}
	etcd.Kill()
	harness.Set(etcd, "--advertise-client-urls", "http://etcd.invalid:2379")
	etcd.Start()
	o.await(warning, "follow finish --dry-run")
}

// The zoo.cfg of an old server lacks a member, as after okapi member replace. The status warns while that one leads.
func TestFollowBackWithUnlistedLeader(t *testing.T) {
	t.Parallel()
	o, old := replaceWithThree(t)
	lines := regexp.MustCompile(`server\.1003=.*`).ReplaceAllString(o.run("follow back").Out, "")
	o.run("member move-leader n3")
	observeOkapi(t, stopServers(t, old), serverLines(t, old), lines)
	old.Members[0].Start()
	o.await("lacks the leader of okapi", "status")
	o.run("member move-leader n1")
	o.await("Healthy", "status")
}

// okapi sees the clean end of the only server that its flag names. Servers that have joined later go on, and then stop.
func TestFollowFinishAfterAddedServerHasLed(t *testing.T) {
	ensemble := startEnsemble(t, 3, "-Dzookeeper.skipACL=yes")
	first, added := ensemble.Members[0], &harness.Cluster{Members: ensemble.Members[1:]}
	reconfigure := func(joining []string, leaving ...string) {
		conn := connectZK(t, first.ZooKeeper)
		defer conn.Close()
		waittest.Eventually(t, "the servers change", func() string { return message(errorOf(conn.IncrementalReconfig(joining, leaving, -1))) })
	}
	lines := strings.Fields(serverLines(t, ensemble))[1:]
	reconfigure(nil, "2", "3")
	o := startTrial(t, 1, "--follow-zookeeper", first.Peer)
	reconfigure(lines)
	o.awaitSuccess("put /a old")
	stop := func(m *harness.Member) {
		m.Signal(syscall.SIGTERM)
		_ = m.WaitEnd() // Java ends with a status that names the signal.
	}
	stop(first)
	connectSteered(t, added.Members[0].ZooKeeper, "", time.Minute).write(t)
	o.await("late", "get /a --stale")
	servers := slices.Clone(added.Members)
	if servers[0].Mode() == "leader" {
		slices.Reverse(servers)
	}
	stop(servers[0])
	stop(servers[1])
	if answer := o.run("follow finish"); !answer.Failed() { // okapi refuses if it has not verified the new connection yet.
		o.want("late", "get /a")
	} else if !strings.Contains(answer.Messages, "changes may be missing") {
		t.Errorf("okapi follow finish: %v\nwant a cutover, or a refusal because of missing changes", answer)
	}
}
