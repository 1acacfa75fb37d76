package conformance

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// crossed is a move from both sources with three members, authentication, backups, history on disk and a second
// follower.
type crossed struct {
	trial
	second    trial
	ensemble  *harness.Cluster
	etcd      *harness.Member
	backups   string
	firstTime string // at which both items had the value first
}

// crossedItems are a znode and a key.
var crossedItems = []string{"/app", "key:app"}

const asRoot = "--user root:secret "

// TestFollowCrossed goes through both guides with the other features on.
func TestFollowCrossed(t *testing.T) {
	c := startCrossed(t)
	c.refuseInTrial()
	c.requireRestores("in the trial")
	c.requireAt(c.second, "first")

	c.await("belong to this cluster now", "follow finish etcd")
	c.await("belong to this cluster now", "follow finish zookeeper")
	c.second.await("another okapi has replaced it", "follow status")
	c.second.Terminate()
	c.requireRestores("after the cutover")

	files := stopServers(t, c.ensemble)
	observeOkapi(t, files, serverLines(t, c.ensemble), c.run("follow back").Out)
	c.ensemble.Start()
	c.put("returned")
	for _, name := range crossedItems {
		c.await("returned", "get "+name+" --from "+c.backups)
	}
	c.await("The etcd has all keys", "follow undo etcd")
	c.await("have everything", "follow undo zookeeper")
	stopServers(t, c.ensemble)
	restoreFiles(t, files)
	c.ensemble.Start()
	c.second.Start()
	c.requireAt(c.second, "returned")
	c.requireRestores("after the rollback")
	c.requireAt(c.second, "first")
	c.requireVerdictsApart()
}

func startCrossed(t *testing.T) *crossed {
	c := &crossed{backups: t.TempDir()}
	c.ensemble, c.etcd = startBoth(t)
	runEtcdctl(t, c.etcd, "put app 0", "user add root:secret", "user grant-role root root", "auth enable")
	start := func(members int, more ...string) trial {
		flags := append(more, "--follow-zookeeper", c.ensemble.Members[0].Peer, "--follow-etcd", "http://"+c.etcd.Client, "--follow-etcd-user", "root:secret")
		o := trial{Cluster: harness.NewCluster(t, tools, members, flags...), t: t, login: asRoot}
		for _, m := range o.Members {
			harness.Set(m, "--listen-zookeeper-observers", observerPorts(t))
		}
		o.Start()
		o.await("equal at zxid", "follow status")
		return o
	}
	c.trial, c.second = start(3, "--backup-to", c.backups, "--tree-history", "1s"), start(1, "--follow-read-only")
	c.put("first")
	time.Sleep(2 * time.Second) // The history has whole seconds.
	c.firstTime = time.Now().UTC().Format(time.RFC3339)
	time.Sleep(time.Second)
	return c
}

func (c *crossed) put(value string) {
	c.t.Helper()
	for _, name := range crossedItems {
		waittest.Eventually(c.t, "okapi writes "+name, func() string {
			if answer := c.run("put " + name + " " + value); answer.Failed() {
				return answer.String()
			}
			return ""
		})
	}
}

func (c *crossed) requireAt(o trial, value string) {
	c.t.Helper()
	for _, name := range crossedItems {
		o.await(value, "get "+name)
	}
}

// refuseInTrial checks that no restore of a read-only follower reaches the sources.
func (c *crossed) refuseInTrial() {
	c.put("kept")
	c.requireAt(c.second, "kept")
	for _, name := range crossedItems {
		c.await("kept", "get "+name+" --from "+c.backups)
		for _, from := range []string{"", " --from " + c.backups} {
			c.second.want("--follow-read-only", "restore --yes "+name+" --at "+c.firstTime+from)
		}
	}
	c.second.want("read-only trial", "follow finish etcd --dry-run")
	if answer := c.run("follow finish etcd --dry-run"); !strings.Contains(answer.Out, "watch streams") || strings.Contains(answer.Out, "no backups") {
		c.t.Errorf("a rehearsal beside a second follower: %v", answer)
	}
}

// requireRestores brings back the first values from the history on disk, and from the backups.
func (c *crossed) requireRestores(when string) {
	c.t.Log(when)
	stranger := trial{Cluster: c.Cluster, t: c.t}
	for _, from := range []string{"", " --from " + c.backups} {
		c.put("wrong")
		c.put("worse")
		here := (&sweep{trial: c.trial, secure: true}).etcdClient(c.Members)
		newest, err := here.Get(c.t.Context(), "app")
		succeed(c.t, err)
		succeed(c.t, errorOf(here.Compact(c.t.Context(), newest.Header.Revision)), here.Close())
		for _, name := range crossedItems {
			line := "restore --yes " + name + " --at " + c.firstTime + from
			if answer := stranger.run(line); !answer.Failed() {
				c.t.Errorf("a stranger restores: %v", answer)
			}
			c.want("never known", "restore --yes "+name+" --at 1h")
			if answer := c.run(line); answer.Failed() {
				c.t.Fatal(answer)
			}
		}
		c.requireAt(c.trial, "first")
	}
}

// requireVerdictsApart writes at both replaced sources. The operator gives up these writes for one of them.
func (c *crossed) requireVerdictsApart() {
	c.await("belong to this cluster now", "follow finish etcd")
	c.await("belong to this cluster now", "follow finish zookeeper")
	runEtcdctl(c.t, c.etcd, asRoot+"alarm disarm", asRoot+"put late 1")
	succeed(c.t, errorOf(createAt(connectZK(c.t, c.ensemble.Members[0].ZooKeeper), "/late")))
	c.await("clients have written to the etcd", "follow status")
	c.await("such as to /late", "follow status")
	c.ensemble.Kill()
	c.want("both sources", "follow resume")
	c.want("compares the source", "follow resume etcd")
	c.want("such as to /late", "follow status")
}

// A backup from before the first copy is not that of an empty source. Without a source, a job ends.
func TestFollowBackupBeforeCopy(t *testing.T) {
	server, backup := startEnsemble(t, 1).Members[0], t.TempDir()
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/a")))
	server.Kill()
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", server.Peer, "--backup-to", backup), t: t}
	o.Members[0].Start()
	o.await("connection refused", "follow status")
	o.await("is incomplete", "ls / --from "+backup)
	for _, flag := range []string{"--all=false", "--all"} {
		if answer := tools.RunOkapi(t, "backup", "verify", flag, backup); !strings.Contains(answer.Out, "the data are incomplete") {
			t.Errorf("okapi backup verify %s: %v", flag, answer)
		}
	}
	if answer := tools.RunOkapi(t, "snapshot", "status", backup); !answer.Failed() || strings.Contains(answer.Messages, "--at") ||
		!strings.Contains(answer.Messages, "the znodes, but not the keys") || !strings.Contains(answer.Messages, "Last Raft entry: term") {
		t.Errorf("okapi snapshot status: %v", answer)
	}
	early := t.TempDir()
	o.Terminate()
	succeed(t, os.CopyFS(early, os.DirFS(backup)))
	o.Members[0].Start()
	server.Start()
	o.await("equal at", "follow status")
	o.want("is incomplete", "restore -r / --yes=/ --from "+early)
	unflagged := trial{Cluster: harness.NewCluster(t, tools, 1), t: t}
	unflagged.Start()
	unflagged.want("saved", "snapshot save "+early+"/empty.db")
	o.want("source is empty", "restore -r / --yes --from "+early+"/empty.db")
	unflagged.run("export -r / --to " + early + "/empty.jsonl")
	o.want("source is empty", "import --delete --yes "+early+"/empty.jsonl")
	o.want("a\n", "ls /")
	o.want("restore -r / --before", "import --delete --yes=/ "+early+"/empty.jsonl")
	o.want("created", "put /a 1")
	server.Kill()
	o.want("cannot reach a leader", "rm -r /a --yes")
}
