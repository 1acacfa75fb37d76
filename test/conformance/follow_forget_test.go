package conformance

import (
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// The last steps of a migration: after forget, the members restart without the flags for following. A new ZooKeeper at
// the old addresses is then no concern of theirs.
func TestFollowForgetFreesAddresses(t *testing.T) {
	t.Parallel()
	old := startEnsemble(t, 1)
	server := old.Members[0]
	o := trial{t: t, Cluster: harness.NewCluster(t, tools, 3, "--follow-zookeeper", server.Peer)}
	for _, m := range o.Members {
		harness.Set(m, "--listen-zookeeper-observers", observerPorts(t))
	}
	o.Start()
	o.awaitSuccess("put /copied first")
	o.await("belong to this cluster now", "follow finish")
	o.awaitSuccess("put /own second")
	stopServers(t, old)
	o.awaitSuccess("follow forget")

	succeed(t, os.RemoveAll(server.DataDir+"/version-2"))
	old.Start()
	other := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(createAt(other, "/other")))
	for _, m := range o.Members {
		m.Terminate()
		harness.Set(m, "--follow-zookeeper", "")
		harness.Set(m, "--listen-zookeeper-observers", "")
		o.Start()
	}
	o.awaitSuccess("put /later third")
	for _, m := range o.Members {
		for path, want := range map[string]string{"/copied": "first", "/own": "second", "/later": "third"} {
			if answer := tools.RunOkapi(t, "get", path, "--endpoints", m.Client); strings.TrimSpace(answer.Out) != want {
				t.Errorf("%s at %s: %v\nwant %q", path, m.Name, answer, want)
			}
		}
	}
	o.want("does not exist", "get /other")
	if exists, _, err := other.Exists("/later"); exists || err != nil {
		t.Errorf("the new ZooKeeper has a write of okapi: %t, %v", exists, err)
	}
	o.want("follows no ZooKeeper", "follow status")
	o.await("Healthy", "status")
}

// After forget, another ensemble gets the old addresses. A rollback to a new server must not look for a leader there.
func TestWayBackAfterForget(t *testing.T) {
	t.Parallel()
	old := startEnsemble(t, 3)
	peers := strings.Join([]string{old.Members[0].Peer, old.Members[1].Peer, old.Members[2].Peer}, ",")
	o := startTrial(t, 1, "--follow-zookeeper", peers, "--listen-zookeeper-observers", observerPorts(t))
	o.await("belong to this cluster now", "follow finish")
	stopServers(t, old)
	o.awaitSuccess("follow forget")
	o.Terminate()
	harness.Set(o.Members[0], "--follow-zookeeper", "")
	o.Start()
	for _, m := range old.Members {
		succeed(t, os.RemoveAll(m.DataDir+"/version-2"))
	}
	old.Start()

	fresh := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	s := oneServer{trial: o, old: fresh, server: fresh.Members[0]}
	harness.Configure(s.server, "standaloneEnabled=false")
	files := s.observe(serverLines(t, fresh), "")
	o.await("server.1 has everything", "follow status")
	o.awaitSuccess("follow undo --servers " + s.server.Peer)
	s.stopServer()
	restoreFiles(t, files)
	fresh.Start()
	o.await("follows "+s.server.Peer+", equal", "follow status")
}
