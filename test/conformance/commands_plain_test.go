package conformance

import (
	"os"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/test/harness"
)

func TestCommandsUndoWithNarrowRoles(t *testing.T) {
	harness.RequireEtcd(t, tools)
	server, ctx := harness.NewEtcd(t, tools), t.Context()
	server.Start()
	server.WaitReady()
	p, both := commandPlace{endpoint: server.Client, etcd: etcdClient(t, server)}, clientv3.PermissionType(clientv3.PermReadWrite)
	succeed(t, errorOf(p.etcd.Put(ctx, "p", "parent")), errorOf(p.etcd.Put(ctx, "p/x", "child")),
		errorOf(p.etcd.UserAdd(ctx, "root", "r")), errorOf(p.etcd.UserGrantRole(ctx, "root", "root")),
		errorOf(p.etcd.UserAdd(ctx, "u", "p")), errorOf(p.etcd.RoleAdd(ctx, "r")), errorOf(p.etcd.UserGrantRole(ctx, "u", "r")),
		errorOf(p.etcd.RoleGrantPermission(ctx, "r", "p", "", both)), errorOf(p.etcd.RoleGrantPermission(ctx, "r", "p/", "p0", both)),
		errorOf(p.etcd.AuthEnable(ctx)))
	p.must(t, undoIn(p.must(t, "rm -r key:p --yes --user u:p"))+" --yes --user u:p")
	p.want(t, "parent", "get key:p --user u:p")
	p.want(t, "child", "get key:p/x --user u:p")
}

func TestCommandsCopyNoCompactedMoment(t *testing.T) {
	harness.RequireEtcd(t, tools)
	server := harness.NewEtcd(t, tools)
	server.Start()
	server.WaitReady()
	p := commandPlace{endpoint: server.Client}
	p.must(t, "put key:a old")
	p.must(t, "put key:a new")
	succeed(t, errorOf(etcdClient(t, server).Compact(t.Context(), 3)))
	p.want(t, "compacted", "cp key:a key:b --before 3")
}

func TestCommandsExplainALargeCounter(t *testing.T) {
	p := commandPlace{endpoint: startEnsemble(t, 1).Members[0].ZooKeeper}
	p.must(t, "import "+p.importText(t, `{"name":"/m","value":"v","sequence":200} {"name":"/n","value":""}`))
	p.want(t, "remove /n first", "cp --yes /m /n")
	p.must(t, "rm --yes /n")
	p.must(t, "cp --yes /m /n")
	p.want(t, `"sequence":200`, "export /n")
}

// An etcd, its follower and another cluster give one number to different changes.
func TestCommandsRefuseAnotherHistory(t *testing.T) {
	harness.RequireEtcd(t, tools)
	server := harness.NewEtcd(t, tools)
	server.Start()
	server.WaitReady()
	follower := startTrial(t, 1, "--follow-etcd", "http://"+server.Client).Members[0]
	places := []*commandPlace{{endpoint: server.Client}, {endpoint: follower.Client}, startOwnPlace(t)}
	for i, p := range places {
		p.must(t, "put key:p/a v")
		undo := undoIn(p.must(t, "rm key:p/a")) + " --yes"
		places[(i+1)%3].want(t, "is for the history", undo)
		p.must(t, undo)
		p.must(t, `put key:q/okapi-unfinished-copy {"from":"key:p","to":"key:q","before":2,"history_id":"other"}`)
		p.must(t, "cp -r key:p key:q")
		p.must(t, "rm key:q/a")
		p.must(t, `put key:d/p/okapi-unfinished-copy {"from":"key:p","to":"key:d/p","before":2,"history_id":"other"}`)
		p.must(t, "mv --yes key:p key:d/")
		p.must(t, "rm key:d/p/a")
	}
}

// Another cluster takes the address during the question.
func TestCommandsTieAPlanToItsHistory(t *testing.T) {
	own := harness.NewCluster(t, tools, 1)
	own.Start()
	p := commandPlace{endpoint: own.Members[0].Client}
	p.must(t, "put /app/a v")
	got := atTerminal(t, p.args("rm -r /app"), func() {
		own.Kill()
		succeed(t, os.RemoveAll(own.Members[0].DataDir))
		own.Start()
		p.must(t, "put /app/b precious")
		p.must(t, "put /later v")
	}, func(*os.Process) {})
	if p.want(t, "precious", "get /app/b"); !strings.Contains(got, "from another cluster") {
		t.Error(got)
	}
}

func TestCommandsKeepLateWritesAtAZooKeeper(t *testing.T) {
	p := commandPlace{endpoint: startEnsemble(t, 1).Members[0].ZooKeeper}
	if got := atTerminal(t, p.args("rm /lock"), func() { t.Error("it asks about a missing znode") }, func(*os.Process) {}); !strings.Contains(got, "does not exist") {
		t.Error(got)
	}
	p.must(t, "create --container /c v")
	file := p.importText(t, `{"name":"/asks","value":"new"} {"name":"/c","value":"v","sequence":3}`)
	p.must(t, "put /asks old")
	atTerminal(t, p.args("import "+file), func() { p.must(t, "put /c precious") }, func(*os.Process) {})
	if got := p.must(t, "export /c"); strings.Contains(got, "sequence") || !strings.Contains(got, "precious") {
		t.Errorf("the container will end: %s", got)
	}
}

func TestCommandsResumeWithTheCounter(t *testing.T) {
	p := commandPlace{endpoint: startEnsemble(t, 1).Members[0].ZooKeeper}
	p.must(t, "import "+p.importText(t, `{"name":"/p","value":"new","sequence":70} {"name":"/p/x","value":""} {"name":"/q","value":"old"}`))
	p.must(t, `put /q/okapi-unfinished-copy {"from":"/p","to":"/q","before":1}`)
	p.must(t, "import "+p.importText(t, `{"name":"/p/z","value":"","sequence":3} {"name":"/q/z","value":"precious","kind":"container"}`))
	p.want(t, "since the first run", "cp -r /p /q")
	p.want(t, `"sequence":71`, "export /q")
	if got := p.must(t, "export /q/z"); strings.Contains(got, "sequence") {
		t.Errorf("the container will end: %s", got)
	}
}

func TestCommandsKeepAnOriginalWithItsCounter(t *testing.T) {
	p := commandPlace{endpoint: startEnsemble(t, 1).Members[0].ZooKeeper}
	p.must(t, "import "+p.importText(t, `{"name":"/p/z","value":"","sequence":5} {"name":"/q/z","value":""}`))
	p.must(t, `put /q/okapi-unfinished-copy {"from":"/p","to":"/q","before":1}`)
	got := atTerminal(t, p.args("mv /p /q"), func() { p.must(t, "put /q/z other") }, func(*os.Process) {})
	if !strings.Contains(got, "to go on: okapi mv /p /q --before 1") {
		t.Error(got)
	}
	p.want(t, `"sequence":5`, "export /p/z")
}

func TestCommandsDryRunsAreExact(t *testing.T) {
	p := startOwnPlace(t)
	file := p.importText(t, `{"name":"key:p/a","value":""} {"name":"key:p/b","value":""} {"name":"/b/c/d","value":""}`)
	undo := undoIn(p.must(t, "import "+file))
	p.want(t, "add -r", "rm --dry-run /b/c")
	p.want(t, "would remove", "rm --dry-run /b/c /b/c/d")
	p.want(t, "has the tag", "rm --dry-run /b/c/d --if-tag 1.1")
	p.want(t, "2 keys below key:p", "mv --dry-run key:p key:q")
	p.want(t, `"changed":1`, "cp --dry-run key:p/a key:p/b -o jsonl")
	p.must(t, undo+" --yes")
	p.want(t, "does not exist", "get /b")
}
