package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// These tests read the history that okapi keeps of a followed ZooKeeper.

// The dry run misses a client that has left. The log has its writes and its session.
func TestFollowLogShowsShortLivedClient(t *testing.T) {
	t.Parallel()
	server := startEnsemble(t, 1).Members[0]
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	conn := connectZK(t, server.ZooKeeper)
	session := fmt.Sprintf("%#x", conn.SessionID())
	succeed(t, errorOf(createAt(conn, "/job")), errorOf(conn.Set("/job", []byte("done"), -1)), conn.Delete("/job", -1))
	conn.Close()
	waittest.Until(t, "the dry run names no client", func() bool {
		answer := o.run("follow finish --dry-run")
		return !answer.Failed() && !strings.Contains(answer.Out, "refused")
	})
	o.await("removed /job", "log -r /")
	if log := o.run("log -r /").Out; strings.Count(log, "/job") != 3 || strings.Count(log, session) != 3 {
		t.Errorf("want three writes of the session %s:\n%s", session, log)
	}
}

// okapi misses two writes, and then copies a snapshot. A time between these writes means the znodes before both.
func TestFollowDiffInHistoryGap(t *testing.T) {
	t.Parallel()
	server := startEnsemble(t, 1, sendsSnapshots).Members[0]
	conn := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(conn.Create("/a", []byte("before the gap\n"), 0, zk.WorldACL(zk.PermAll))))
	o := startTrial(t, 1, "--follow-zookeeper", server.Peer)
	o.Terminate()
	succeed(t, errorOf(conn.Set("/a", []byte("in the gap\n"), -1)))
	inGap := passQuietSecond(t)
	succeed(t, errorOf(conn.Set("/a", []byte("after the gap\n"), -1)))
	o.Members[0].Start()
	o.await("after the gap", "get /a")
	o.want("-before the gap\n+after the gap\n", "diff -r / --from "+inGap)
	o.want("1 changed", "restore /a --yes --at "+inGap)
	if value, _, err := conn.Get("/a"); err != nil || string(value) != "before the gap\n" {
		t.Errorf("after the restore, the ZooKeeper has %q, %v; want the value from before the gap", value, err)
	}
}

// A second copy stops halfway, at a znode that the network between the members cannot carry.
// Then the ZooKeeper is lost.
func TestFollowExportsDuringBrokenCopy(t *testing.T) {
	t.Parallel()
	const largeBytes = 1_400_000
	ensemble := startEnsemble(t, 1, sendsSnapshots, fmt.Sprint("-Djute.maxbuffer=", 2*largeBytes))
	conn, open := connectZK(t, ensemble.Members[0].ZooKeeper), zk.WorldACL(zk.PermAll)
	succeed(t, errorOf(conn.Create("/a", []byte("old-a"), 0, open)), errorOf(conn.Create("/b", []byte("old-b"), 0, open)))
	o, link := trial{t: t, Cluster: harness.NewCluster(t, tools, 2, "--follow-zookeeper", ensemble.Members[0].Peer)}, cable{}
	link.bytesMax.Store(largeBytes - 1)
	link.connectPeers(t, o.Cluster)
	o.Start()
	o.await("equal at", "follow status")
	o.await("old-b", "export -r /")
	want, before := o.run("export -r /").Out, passQuietSecond(t)
	o.Terminate()

	// /a fills the first command of the copy. /c is too large to share a Raft message with that one.
	noise := make([]byte, largeBytes)
	succeed(t, errorOf(rand.NewChaCha8([32]byte{}).Read(noise)))
	succeed(t, errorOf(conn.Set("/a", noise[:300_000], -1)), conn.Delete("/b", -1), errorOf(conn.Create("/c", noise, 0, open)))
	for _, m := range o.Members {
		m.Start()
	}
	export := func(m *harness.Member, flags ...string) harness.Answer {
		return tools.RunOkapi(t, append([]string{"export", "-r", "/", "--stale", "--endpoints", m.Client}, flags...)...)
	}
	at := -1
	waittest.Until(t, "a member has a part of the copy", func() bool { // The other one may not learn of the commit.
		at = slices.IndexFunc(o.Members, func(m *harness.Member) bool { return strings.Contains(export(m).Messages, "is incomplete") })
		return at >= 0
	})
	ensemble.Kill()
	if answer := export(o.Members[at], "--at", before); answer.Failed() || answer.Out != want {
		t.Errorf("the export: %.500v\nwant %s", answer, want)
	}
}

// connectPeers makes the members of a new cluster reach each other through the cable.
func (c *cable) connectPeers(t *testing.T, cluster *harness.Cluster) {
	var initial []string
	for _, m := range cluster.Members {
		url := "http://" + c.to(t, m.Peer)
		harness.Set(m, "--initial-advertise-peer-urls", url)
		initial = append(initial, m.Name+"="+url)
	}
	for _, m := range cluster.Members {
		harness.Set(m, "--initial-cluster", strings.Join(initial, ","))
	}
}

// sendsSnapshots is a property that makes a ZooKeeper send a snapshot to each observer that connects.
const sendsSnapshots = "-Dzookeeper.forceSnapshotSync=true"

// passQuietSecond returns a time after all earlier changes, and before all later ones. The history has whole seconds,
// so it waits until the next second has ended.
func passQuietSecond(t *testing.T) string {
	t.Helper()
	second := time.Now().Truncate(time.Second).Add(time.Second)
	waittest.Until(t, "the second ends", func() bool { return time.Since(second) > time.Second })
	return second.UTC().Format(time.RFC3339)
}
