package conformance

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// trial is an okapi beside a real ZooKeeper or etcd.
type trial struct {
	*harness.Cluster
	t     *testing.T
	login string // flags of each command
}

// startTrial starts an okapi with flags that name a source, and waits until it has all data.
func startTrial(t *testing.T, members int, flags ...string) trial {
	t.Helper()
	o := trial{Cluster: harness.NewCluster(t, tools, members, flags...), t: t}
	o.Start()
	o.await("equal at", "follow status")
	return o
}

// args returns the arguments of a command of okapi for this cluster.
func (o trial) args(line string) []string {
	var all []string
	for _, m := range o.Members {
		all = append(all, m.Client)
	}
	return append(strings.Fields(line+" "+o.login), "--endpoints", strings.Join(all, ","))
}

func (o trial) run(line string) harness.Answer { return tools.RunOkapi(o.t, o.args(line)...) }

// want runs a command once, which must print a text.
func (o trial) want(text, line string) {
	o.t.Helper()
	if answer := o.run(line); !strings.Contains(answer.Out+answer.Messages, text) {
		o.t.Fatalf("okapi %s: %v\nwant %q", line, answer, text)
	}
}

// await runs a command until it prints a text.
func (o trial) await(text, line string) {
	o.t.Helper()
	waittest.Eventually(o.t, "okapi "+line+" prints "+text, func() string {
		if answer := o.run(line); !strings.Contains(answer.Out+answer.Messages, text) {
			return answer.String()
		}
		return ""
	})
}

// awaitSuccess repeats a command until it succeeds. An attempt that fails may still have written.
func (o trial) awaitSuccess(line string) {
	o.t.Helper()
	waittest.Eventually(o.t, "okapi "+line+" succeeds", func() string {
		if answer := o.run(line); answer.Failed() {
			return answer.String()
		}
		return ""
	})
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// The flags of one member that does not lead count for the cluster. With --follow-read-only, no route writes.
func TestFollowReadOnly(t *testing.T) {
	ensemble, etcd := startBoth(t)
	zooKeeper, there, ctx := ensemble.Members[0], etcdClient(t, etcd), t.Context()
	succeed(t, errorOf(there.Put(ctx, "a", "1")), errorOf(createAt(connectZK(t, zooKeeper.ZooKeeper), "/a")))
	o := trial{Cluster: harness.NewCluster(t, tools, 3), t: t}
	o.Start()
	flagged := o.Others(o.Leader())[0]
	flagged.Terminate()
	flagged.Join(append(harness.Identity(flagged), "--follow-zookeeper", zooKeeper.Peer, "--follow-etcd", "http://"+etcd.Client, "--follow-read-only")...)
	flagged.Start()
	o.await("equal at revision", "follow status")
	o.await("equal at zxid", "follow status")
	for _, line := range []string{"put /b 1", "put key:b 1", "rm /a", "rm key:a", "rm -r /a --yes", "mv key:a key:b --yes", "cp /a /b --yes", "follow finish etcd", "follow finish zookeeper"} {
		if answer := o.run(line); !strings.Contains(answer.Messages, "--follow-read-only") || strings.Contains(answer.Messages, "to go on") {
			t.Fatalf("okapi %s: %v", line, answer)
		}
	}
	o.want("restart "+flagged.Name+" with", "follow finish etcd --dry-run")
	if answer := tools.RunOkapi(t, append(o.args("lock key:l"), "--", "true")...); !strings.Contains(answer.Messages, "cannot be locked: okapi follows with") {
		t.Errorf("okapi lock: %v", answer)
	}
	for _, m := range o.Members {
		here, conn := etcdClient(t, m), connectZK(t, m.ZooKeeper)
		waittest.Eventually(t, "a client reads", func() string { _, _, err := conn.Get("/a"); return message(err) })
		succeed(t, errorOf(here.Get(ctx, "a")))
		if errs := []error{errorOf(createAt(conn, "/b")), errorOf(here.Put(ctx, "b", "")), errorOf(here.Grant(ctx, 60)), errorOf(here.Compact(ctx, 2))}; slices.Contains(errs, nil) {
			t.Errorf("a write has succeeded: %v", errs)
		}
		console{t, m, new(int)}.etcdFails("permission denied", "lease", "keep-alive", "--once", "1")
	}
	o.want("equal at revision 2,", "follow status")
	o.want("equal at zxid 0x100000002,", "follow status")
	flagged.Terminate()
	o.await("no member has the id or name", "member remove --yes "+flagged.Name) // An earlier call has removed it.
	o.await("--follow-read-only", "put key:b 1")
	o.await("run okapi follow resume", "follow finish etcd")
	o.want("compares the source", "follow resume")
	for _, line := range []string{"put key:b resumed", "put /b resumed"} {
		waittest.Until(t, line, func() bool { return !o.run(line).Failed() })
	}
	awaitEtcdctl(t, etcd, "resumed", "get b")
	succeed(t, connectZK(t, zooKeeper.ZooKeeper).Delete("/b", -1))
}

// A start without the flags of a trial must not open production. Only a start that names a source ends its trial.
func TestFollowReadOnlyOutlastsServe(t *testing.T) {
	ensemble, etcd := startBoth(t)
	succeed(t, errorOf(etcdClient(t, etcd).Put(t.Context(), "a", "1")), errorOf(createAt(connectZK(t, ensemble.Members[0].ZooKeeper), "/a")))
	o := trial{Cluster: harness.NewCluster(t, tools, 1), t: t}
	m, followEtcd, followZooKeeper := o.Members[0], "--follow-etcd=http://"+etcd.Client, "--follow-zookeeper="+ensemble.Members[0].Peer
	for _, start := range []struct {
		flags               []string
		writesKey, writesZK bool
	}{
		{flags: []string{followEtcd, followZooKeeper, "--follow-read-only"}},
		{},
		{}, // The last start has stored its flags.
		{flags: []string{followEtcd}, writesKey: true},
		{flags: []string{followZooKeeper}, writesKey: true, writesZK: true},
	} {
		m.Join(append(harness.Identity(m), start.flags...)...)
		m.Start()
		o.await("equal at revision", "follow status")
		o.await("equal at zxid", "follow status")
		for line, writes := range map[string]bool{"put key:a 2": start.writesKey, "put /a 2": start.writesZK} {
			if !writes {
				o.want("--follow-read-only", line)
			} else if answer := o.run(line); answer.Failed() {
				t.Fatalf("with %v, okapi %s: %v", start.flags, line, answer)
			}
		}
		m.Terminate()
	}
}

// The tools show what the sources have, and their edits mean the same there. A rehearsal lists risks.
func TestFollowTools(t *testing.T) {
	ensemble, etcd := startBoth(t)
	zooKeeper := ensemble.Members[0]
	conn, there := connectZK(t, zooKeeper.ZooKeeper), etcdClient(t, etcd)
	succeed(t, errorOf(createAt(conn, "/app")), errorOf(conn.Create("/closed", nil, 0, zk.DigestACL(zk.PermAll, "ann", "pw"))))
	for _, value := range []string{"1", "2", "3"} {
		succeed(t, errorOf(there.Put(t.Context(), "/app/a", value)))
	}
	o := startTrial(t, 1, "--follow-zookeeper", zooKeeper.Peer, "--follow-etcd", "http://"+etcd.Client)
	o.await("equal at zxid", "follow status")
	o.want("never known", "restore -r /app --at 10m --yes")
	o.want("never known", "restore -r key:/app/ --at 10m --yes")
	o.want(fmt.Sprintf("%x", conn.SessionID()), "sessions")
	if log := o.run("log key:/app/a").Out; strings.Count(log, "/app/a") != 3 {
		t.Errorf("the log of three writes:\n%s", log)
	}
	in := t.TempDir()
	succeed(t, os.Mkdir(in+"/db", 0o700), os.WriteFile(in+"/db/host", nil, 0o600), os.WriteFile(in+"/db/password", nil, 0o600))
	answer := o.run("import " + in + " --to /closed/new --yes --zookeeper-user ann:pw")
	if _, _, err := conn.Get("/closed/new/db/password"); !errors.Is(err, zk.ErrNoAuth) {
		t.Errorf("a stranger reads below a closed znode: %v\n%v", err, answer)
	}
	replace := `{"items":[{"name":"key:/app/a","remove":true},{"name":"key:/app/a","value":"replaced"}]}`
	response, err := http.Post("http://"+o.Members[0].Client+"/okapi/v1/edit", "application/json", strings.NewReader(replace))
	succeed(t, err)
	succeed(t, response.Body.Close())
	o.want("replaced", "get key:/app/a")
	o.want("clients are connected to it: 1", "follow finish zookeeper --dry-run")
	o.want("makes no backups", "follow finish etcd --dry-run")
	succeed(t, errorOf(there.Put(t.Context(), "after", "")))
}

func createAt(conn *zk.Conn, path string) (string, error) {
	return conn.Create(path, nil, 0, zk.WorldACL(zk.PermAll))
}

// Until the first copy, the data are unknown: nobody reads, writes, watches or saves them.
func TestFollowBeforeFirstCopy(t *testing.T) {
	harness.RequireClients(t, tools)
	flags := []string{"--follow-zookeeper", harness.FreeAddress(t), "--tree-prefix", "/zk"}
	o := trial{Cluster: harness.NewCluster(t, tools, 1, flags...), t: t}
	m := o.Members[0]
	m.Start()
	o.awaitSuccess("put key:own 1")
	for _, line := range []string{"put /a 1", "get /a", "export -r /", "snapshot save " + t.TempDir() + "/a.db"} {
		o.want("is incomplete", line)
	}
	if answer := tools.RunOkapi(t, "lock", "/l", "--endpoints", m.Client, "--", "true"); !strings.Contains(answer.Messages, "is incomplete") {
		t.Errorf("a lock: %v", answer)
	}
	console{t, m, new(int)}.etcdFails("being copied", "put", "/zk/a", "1")

	o.Cluster = harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+harness.FreeAddress(t))
	o.Members[0].Start()
	o.await("is incomplete", "get key:a --stale")
	if r := <-etcdClient(t, o.Members...).Watch(t.Context(), "a", clientv3.WithCreatedNotify()); r.Err() == nil {
		t.Error("a client watches before the users of the etcd are known")
	}
}

// The first client of a read-only trial gets its session at once.
func TestFollowReadOnlyFirstClient(t *testing.T) {
	source := startEnsemble(t, 1).Members[0]
	o := startTrial(t, 3, "--follow-zookeeper", source.Peer, "--follow-read-only")
	for _, m := range o.Members {
		if answer := tools.RunOkapi(t, "ls", "/", "--endpoints", m.Client); answer.Failed() { // The member catches up.
			t.Fatal(answer)
		}
		if answer := tools.RunOkapi(t, "ls", "/", "--stale", "--endpoints", m.ZooKeeper); answer.Failed() {
			t.Error(answer)
		}
	}
}

// An operator looks for writes at a replaced ZooKeeper with find, so it must not skip protected znodes silently.
func TestFindWarnsOfProtectedZnodes(t *testing.T) {
	at := startEnsemble(t, 1).Members[0].ZooKeeper
	conn := connectZK(t, at)
	succeed(t, errorOf(conn.Create("/closed", nil, 0, zk.DigestACL(zk.PermAll, "app", "secret"))), errorOf(createAt(conn, "/open")))
	find := []string{"find", "/", "--changed-within", "1h", "--limit", "1", "--name", "[co][lp]*", "--endpoints", at}
	if answer := tools.RunOkapi(t, find...); answer.Out != "/open\n" || !strings.Contains(answer.Messages, "1 item that you may not read, such as /closed") {
		t.Error(answer)
	}
	if answer := tools.RunOkapi(t, append(find, "--zookeeper-user", "app:secret")...); answer.Out != "/closed\n" || answer.Messages != "" {
		t.Error(answer)
	}
}
