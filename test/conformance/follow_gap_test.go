package conformance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/go-zookeeper/zk"
)

// While okapi is down, the leader gets writes that only its snapshot has, as after a catch-up by snapshot. It sends
// its log with that gap, and without digests.
func TestFollowAcrossLogGap(t *testing.T) {
	for name, keepsLastLog := range map[string]bool{"within an epoch": true, "at the end of an epoch": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ensemble := startEnsemble(t, 1, "-Dzookeeper.digest.enabled=false", "-Dzookeeper.snapshotSizeFactor=1",
				"-Dzookeeper.snapCount=20", "-Dzookeeper.preAllocSize=64")
			server := ensemble.Members[0]
			succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/a")))
			o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
			o.Terminate()
			stopServers(t, ensemble)
			ensemble.Start()
			conn := connectZK(t, server.ZooKeeper)
			succeed(t, errorOf(conn.Set("/a", []byte("in the gap"), -1)))
			// The leader sends only logs that are smaller than its snapshot.
			succeed(t, errorOf(conn.Create("/large", make([]byte, 900_000), 0, zk.WorldACL(zk.PermAll))))
			for range 50 { // These begin further logs.
				succeed(t, errorOf(conn.Set("/", nil, -1)))
			}
			stopServers(t, ensemble)
			ensemble.Start() // A new leader takes a snapshot.
			stopServers(t, ensemble)
			logs, err := filepath.Glob(server.DataDir + "/version-2/log.2*")
			if err != nil || len(logs) < 2 {
				t.Fatalf("the second epoch has the logs %v: %v", logs, err)
			}
			if keepsLastLog {
				logs = logs[:len(logs)-1]
			}
			for _, name := range logs {
				succeed(t, os.Remove(name))
			}
			ensemble.Start()
			succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/later")))
			o.Members[0].Start()
			o.await("later", "ls /")
			o.want("in the gap", "get /a")
		})
	}
}
