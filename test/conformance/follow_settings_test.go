package conformance

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// These tests cover the settings of zoo.cfg that the guide names as conditions.

// A leader with leaderServes=no does not say how many clients it has, so okapi takes over only when it has stopped.
func TestFollowLeaderThatServesNoClients(t *testing.T) {
	t.Parallel()
	server := harness.NewEnsemble(t, harness.RequireJars(t), 1).Members[0]
	harness.Configure(server, "standaloneEnabled=false", "leaderServes=no")
	server.Start() // It never gets ready for clients.
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", server.Peer)}
	o.Start()
	o.await("equal at", "follow status")
	o.awaitSuccess("put /a forwarded")
	o.want("cannot count its clients", "follow finish --dry-run")
	if answer := o.run("follow finish"); !answer.Failed() || !strings.Contains(answer.Messages, "or stop its servers") {
		t.Fatalf("okapi follow finish: %v\nwant a refusal", answer)
	}
	o.await("equal at", "follow status")
	server.Signal(syscall.SIGTERM)
	_ = server.WaitEnd() // Java ends with a status that names the signal.
	o.await("belong to this cluster now", "follow finish")
	o.want("forwarded", "get /a")
	o.awaitSuccess("put /a own")
}

// The guide allows a tickTime below 20 seconds. okapi follows such a ZooKeeper with the flags that follow check prints.
func TestFollowLongTickTime(t *testing.T) {
	t.Parallel()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	harness.Configure(server, "standaloneEnabled=false", "tickTime=19000")
	ensemble.Start()
	answer := tools.RunOkapi(t, "follow", "check", server.Peer)
	if answer.Failed() || !strings.Contains(answer.Out, "--zookeeper-min-session-timeout=38000 --zookeeper-max-session-timeout=380000") {
		t.Fatalf("okapi follow check: %v\nwant session timeouts from 2 to 20 ticks", answer)
	}
	flags := regexp.MustCompile(`--zookeeper-[a-z-]+=\d+`).FindAllString(answer.Out, -1)
	o := startTrial(t, 1, append(flags, "--follow-zookeeper", server.Peer)...)
	succeed(t, errorOf(createAt(connectZK(t, o.Members[0].ZooKeeper), "/a")))
	succeed(t, connectZK(t, server.ZooKeeper).Delete("/a", -1))
}

func TestFollowCheckRefusesTooLongTickTime(t *testing.T) {
	t.Parallel()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	harness.Configure(ensemble.Members[0], "standaloneEnabled=false", "tickTime=20000")
	ensemble.Start()
	if answer := tools.RunOkapi(t, "follow", "check", ensemble.Members[0].Peer); !answer.Failed() || !strings.Contains(answer.String(), "set tickTime below") {
		t.Errorf("got %v, want a failure that names tickTime", answer)
	}
}

// Only the setting clientPort of the zoo.cfg says where the clients are. okapi must not say that there are none.
func TestFollowClientPortOnlyInFile(t *testing.T) {
	t.Parallel()
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	server := ensemble.Members[0]
	line, _, _ := strings.Cut(serverLines(t, ensemble), ";")
	_, port, _ := strings.Cut(server.ZooKeeper, ":")
	file := server.DataDir + ".cfg"
	succeed(t, os.WriteFile(file, fmt.Appendf(nil, "dataDir=%s\nclientPort=%s\n%s\n", server.DataDir, port, line), 0o600))
	harness.Configure(server, "tickTime=2000", "initLimit=10", "syncLimit=5", "standaloneEnabled=false", "admin.enableServer=false",
		"4lw.commands.whitelist=*", "clientPortAddress=127.0.0.1")
	ensemble.Start()
	succeed(t, errorOf(connectZK(t, server.ZooKeeper).Sync("/")))
	if answer := startTrial(t, 1, "--follow-zookeeper", file).run("follow status"); answer.Failed() || strings.Contains(answer.Out, "itself: 0") {
		t.Errorf("okapi follow status: %v\nwant one client, or no number", answer)
	}
}
