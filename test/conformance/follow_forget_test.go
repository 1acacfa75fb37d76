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
