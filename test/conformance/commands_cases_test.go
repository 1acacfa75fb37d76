package conformance

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestCommandsAtEveryServer runs the same cases at all kinds of servers.
func TestCommandsAtEveryServer(t *testing.T) {
	for _, p := range startPlaces(t) {
		for name, run := range map[string]func(*commandPlace, *testing.T, string){
			"counters": (*commandPlace).keepsCounters, "owned": (*commandPlace).leavesOwned, "similar": (*commandPlace).takesSimilarNames,
			"late": (*commandPlace).namesLateItems, "interrupt": (*commandPlace).countsAfterInterrupt,
			"move": (*commandPlace).undoesMove, "closed": (*commandPlace).keepsClosed, "taken": (*commandPlace).leavesTakenDestination,
			"refused": (*commandPlace).keepsRefusedNumber, "container": (*commandPlace).distrustsContainers,
			"inherit": (*commandPlace).waitsForParentsACL, "padded": (*commandPlace).takesPaddedNames, "escaped": (*commandPlace).takesEscapedValues,
			"vault": (*commandPlace).needsClosedParent, "unused": (*commandPlace).sparesUnusedContainer,
		} {
			t.Run(p.name+"/"+name, func(t *testing.T) { run(&p, t, "/"+p.name+"-"+name) })
		}
	}
}

// want runs a command that must print a text.
func (p *commandPlace) want(t *testing.T, text, line string) {
	t.Helper()
	if answer := tools.RunOkapi(t, p.args(line)...); !strings.Contains(answer.Out+answer.Messages, text) {
		t.Fatalf("okapi %s: %v\nwant %q", line, answer, text)
	}
}

func (p *commandPlace) importText(t *testing.T, text string) (file string) {
	t.Helper()
	file = t.TempDir() + "/in.jsonl"
	lines := p.args(text)
	succeed(t, os.WriteFile(file, []byte(strings.Join(lines[:len(lines)-2], "\n")), 0o600))
	return file
}

// The counter is more than one multi of a ZooKeeper can raise.
func (p *commandPlace) keepsCounters(t *testing.T, top string) {
	if p.zk == nil {
		return
	}
	p.must(t, "import "+p.importText(t, `{"name":"`+top+`/q","value":"","sequence":2500}`))
	p.must(t, "put "+top+"/new --file /dev/null")
	p.want(t, "has the sequence counter 0 instead of 2500", "diff "+top+"/q "+top+"/new")
	p.must(t, "mv --yes "+top+"/q "+top+"/moved")
	if name, err := p.zk.Create(top+"/moved/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil || name < top+"/moved/n-0000002500" {
		t.Errorf("the next sequential znode is %s, %v", name, err)
	}
	p.must(t, "import "+p.importText(t, `{"name":"`+top+`/old","value":""} {"name":"`+top+`/old/n-0000000001","value":""}`))
	succeed(t, errorOf(p.zk.Create(top+"/old/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))))
	if !strings.HasPrefix(p.name, "okapi") {
		p.want(t, "at most a million", "import "+p.importText(t, `{"name":"`+top+`/huge","value":"","sequence":2000000}`))
	}
}

func (p *commandPlace) leavesOwned(t *testing.T, top string) {
	succeed(t, p.put(t, top, "", 0), p.put(t, top+"/lock", "held", zk.FlagEphemeral))
	p.must(t, "put @"+top+"/value lasting")
	before := p.read(t, top)
	p.want(t, "belongs to a client", "mv --yes @"+top+"/value @"+top+"/lock")
	p.want(t, "belongs to a client", "mv --yes @"+top+"/lock @"+top+"/value")
	p.want(t, "could not be brought over", "import --yes "+p.importText(t, `{"name":"@`+top+`/lock","value":"x"}`))
	if changed := changedItems(before, p.read(t, top)); len(changed) > 0 {
		t.Errorf("%v have changed", changed)
	}
}

func (p *commandPlace) takesSimilarNames(t *testing.T, top string) {
	p.must(t, "put @"+top+"/app/backup-policy daily")
	p.must(t, "cp -r @"+top+"/app @"+top+"/app/backup")
	p.must(t, "mv --yes @"+top+"/app @"+top+"/ap")
	p.want(t, "daily", "get @"+top+"/ap/backup/backup-policy")
}

func (p *commandPlace) namesLateItems(t *testing.T, top string) {
	p.must(t, "put @"+top+"/a 1")
	output := atTerminal(t, p.args("rm -r @"+top), func() { succeed(t, p.put(t, top+"/lock", "held", zk.FlagEphemeral)) }, func(*os.Process) {})
	if left := p.read(t, top); !left[top+"/lock"].isOwned || left[top+"/a"].content != "" || !strings.Contains(output, top+"/lock") {
		t.Errorf("%v are left after:\n%s", left, output)
	}
}

func (p *commandPlace) undoesMove(t *testing.T, top string) {
	p.must(t, "put @"+top+"/old/q/consumed 1")
	p.must(t, "put @"+top+"/old/q/last 2")
	p.must(t, "put @"+top+"/old/q/item precious")
	consume := func() { succeed(t, p.remove(t, top+"/old/q/consumed"), p.remove(t, top+"/old/q/last")) }
	move := "mv @" + top + "/old/q @" + top + "/q"
	undo := undoIn(atTerminal(t, p.args(move), consume, func(*os.Process) {})) + " --yes"
	if got := p.read(t, top)[top+"/q"].counter; p.zk != nil && got < 3 {
		t.Errorf("the moved queue has the counter %d, and repeats a number", got)
	}
	if p.want(t, "does not exist", "get @"+top+"/q/consumed"); p.hasNoHistory {
		return
	}
	p.must(t, "put @"+top+"/old/q/item default")
	p.want(t, "may have the only copy", undo)
	p.must(t, "rm -r --yes @"+top+"/old")
	var want map[string]observed
	t.Log(atTerminal(t, p.args(strings.TrimSuffix(undo, "--yes")), func() {
		for range 5 {
			succeed(t, p.put(t, top+"/q/id", "", 0), p.remove(t, top+"/q/id"))
		}
		want = p.read(t, top)
	}, func(*os.Process) {}))
	if got := p.read(t, top); got[top+"/old/q/item"] != want[top+"/q/item"] || got[top+"/old/q"].counter < want[top+"/q"].counter {
		t.Errorf("the undo makes %v of %v", got, want)
	}
	p.want(t, "old/q: nothing to do", undo+" --dry-run")
}

func (p *commandPlace) leavesTakenDestination(t *testing.T, top string) {
	if p.zk != nil {
		p.must(t, "put "+top+"/from/item kept")
		atTerminal(t, p.args("mv "+top+"/from "+top+"/to"), func() { succeed(t, p.put(t, top+"/to", "", 0)) }, func(*os.Process) {})
		p.want(t, "kept", "get "+top+"/from/item")
	}
}

func (p *commandPlace) keepsRefusedNumber(t *testing.T, top string) {
	if p.zk == nil {
		return
	}
	lines := `{"name":"` + top + `","value":"","sequence":1} {"name":"` + top + `/a","value":"","acl":[{"perms":"r","scheme":"ip","id":"x"}]}`
	if p.want(t, "not valid", "import "+p.importText(t, lines)); p.read(t, top)[top].counter < 1 {
		t.Error("the number of the refused child is free again")
	}
}

func (p *commandPlace) distrustsContainers(t *testing.T, top string) {
	if p.zk != nil && !p.hasNoHistory {
		p.must(t, "import "+p.importText(t, `{"name":"`+top+`/ids","value":"","sequence":5}`))
		undo := undoIn(p.must(t, "mv --yes "+top+"/ids "+top+"/moved")) + " --yes"
		p.must(t, "import "+p.importText(t, `{"name":"`+top+`/ids","value":"","kind":"container"}`))
		p.want(t, "may have the only copy", undo)
		p.want(t, "would end with it", "mv --yes "+top+"/moved "+top+"/ids")
	}
}

// A counter would end the container at a ZooKeeper. The second run finds it there.
func (p *commandPlace) sparesUnusedContainer(t *testing.T, top string) {
	for i := 0; i < 2 && p.zk != nil; i++ {
		file := p.importText(t, `{"name":"`+top+`","value":"v","kind":"container","sequence":5}`)
		answer, holds := tools.RunOkapi(t, p.args("import --keep-existing "+file)...), strings.HasPrefix(p.name, "okapi")
		if got := p.read(t, top)[top].counter; (got > 0) != holds || strings.Contains(answer.Messages, "container") == holds || p.hasNoHistory && answer.Failed() != (i > 0) {
			t.Errorf("the counter is %d: %v", got, answer)
		}
	}
}

func (p *commandPlace) waitsForParentsACL(t *testing.T, top string) {
	if p.zk != nil {
		p.must(t, "put "+top+" open")
		file := p.importText(t, `{"name":"`+top+`","value":"","sequence":5,"acl":[{"perms":"cdrwa","scheme":"ip","id":"127.0.0.1"}]} {"name":"`+top+`/secret","value":""}`)
		atTerminal(t, p.args("import "+file), func() { p.must(t, "put "+top+" other") }, func(*os.Process) {})
		p.want(t, "does not exist", "get "+top+"/secret")
		if got := p.read(t, top)[top].counter; (got < 5) != p.hasNoHistory { // There it may be a container.
			t.Errorf("the parent has the counter %d, want 5", got)
		}
	}
}

func (p *commandPlace) takesPaddedNames(t *testing.T, top string) {
	p.must(t, "put @"+top+"/ids/0000900000 a")
	p.must(t, "put @"+top+"/ids/0001800000 b")
	p.must(t, "mv --yes @"+top+"/ids @"+top+"/moved")
}

func (p *commandPlace) takesEscapedValues(t *testing.T, top string) {
	if p.zk != nil {
		p.must(t, "import "+p.importText(t, `{"name":"`+top+`","value":"`+strings.Repeat(`\u0000`, 800_000)+`"}`))
	}
}

func (p *commandPlace) keepsClosed(t *testing.T, top string) {
	if p.zk != nil {
		const acl = `"value":"","acl":[{"perms":"cdrwa","scheme":"ip","id":"127.0.0.1"}]}`
		p.want(t, "warning: the new parent", "import "+p.importText(t, `{"name":"`+top+`/a","kind":"implicit",`+acl+` {"name":"`+top+`/a/secret",`+acl))
		p.want(t, "127.0.0.1", "export "+top+"/a")
	}
}

func (p *commandPlace) countsAfterInterrupt(t *testing.T, top string) {
	const all = 4000
	var text strings.Builder
	fmt.Fprintf(&text, `{"name":"@%s","value":""} `, top)
	for i := range all - 1 {
		fmt.Fprintf(&text, `{"name":"@%s/%04d","value":""} `, top, i)
	}
	p.must(t, "import "+p.importText(t, text.String()))
	output := atTerminal(t, p.args("rm -r @"+top), func() {}, func(process *os.Process) {
		waittest.Until(t, "the first step is made", func() bool { return p.count(t, top) < all })
		_ = process.Signal(os.Interrupt) // It may have ended.
	})
	if want := fmt.Sprintf("removed %d items", all-p.count(t, top)); !strings.Contains(output, want) {
		t.Fatalf("want %q in:\n%s", want, output)
	}
	if !p.hasNoHistory {
		if p.must(t, undoIn(output)+" --yes"); p.count(t, top) != all {
			t.Errorf("%d items are there after the undo of:\n%s", p.count(t, top), output)
		}
	}
}

// count counts an item and its children.
func (p *commandPlace) count(t *testing.T, top string) int {
	t.Helper()
	if p.etcd != nil {
		found, err := p.etcd.Get(t.Context(), top, clientv3.WithPrefix(), clientv3.WithCountOnly())
		succeed(t, err)
		return int(found.Count)
	}
	exists, stat, err := p.zk.Exists(top)
	if succeed(t, err); !exists {
		return 0
	}
	return 1 + int(stat.NumChildren)
}

func startOwnPlace(t *testing.T, flags ...string) *commandPlace {
	t.Helper()
	cluster := harness.NewCluster(t, tools, 1, flags...)
	cluster.Start()
	return &commandPlace{endpoint: cluster.Members[0].Client, etcd: etcdClient(t, cluster.Members...)}
}

func TestCommandsRestoreFromBackup(t *testing.T) {
	p, backup := startOwnPlace(t), t.TempDir()+"/all.backup"
	p.must(t, "put key:app/leader nobody")
	p.must(t, "put /team settings --acl world:anyone:r,ip:127.0.0.1:cdrwa")
	p.must(t, "put /team/app/config 8080")
	p.must(t, "snapshot save "+backup)
	lease, err := p.etcd.Grant(t.Context(), 600)
	succeed(t, err)
	p.lease = lease.ID
	succeed(t, p.put(t, "app/leader", "holder", zk.FlagEphemeral))
	want := p.must(t, "export -r /team")
	p.must(t, "rm -r /team --yes")
	p.must(t, "restore -r key:app/ --yes --from "+backup)
	p.want(t, "holder", "get key:app/leader")
	undo := undoIn(p.must(t, "restore -r /team/app --yes --from "+backup))
	p.want(t, strings.TrimSpace(want), "export -r /team")
	p.want(t, "3 removed", undo+" --yes")
}

func TestCommandsUndoAfterTheReaper(t *testing.T) {
	p := startOwnPlace(t, "--reap-interval", "100ms")
	export := p.importText(t, `{"name":"/x","value":""} {"name":"/x/jobs","value":"","kind":"container"}`)
	p.must(t, "import "+export)
	p.must(t, "export -r /x --to "+export)
	p.must(t, "put /x/jobs/a precious")
	p.must(t, "put /kind precious")
	p.must(t, "import "+p.importText(t, `{"name":"/ttl","value":"precious","kind":"ttl","ttl_ms":86400000}`))
	for _, c := range []struct{ file, reaped, value string }{
		{export + " --delete", "/x/jobs", "/x/jobs/a"},
		{p.importText(t, `{"name":"/kind","value":"","kind":"ttl","ttl_ms":1}`), "/kind", "/kind"},
		{p.importText(t, `{"name":"/ttl","value":"","kind":"ttl","ttl_ms":1}`), "/ttl", "/ttl"},
	} {
		undo := undoIn(p.must(t, "import --yes "+c.file))
		if c.reaped != c.value {
			p.releaseContainer(t, c.reaped)
		}
		p.awaitReaper(t, c.reaped)
		p.must(t, undo+" --yes")
		p.want(t, "precious", "get "+c.value)
	}
}

func TestCommandsKeepExportedHashes(t *testing.T) {
	p := startOwnPlace(t)
	p.must(t, "put /h v --acl world:anyone:r,digest:"+zk.DigestACL(0, "owner", "pw")[0].ID+":cdrwa")
	for _, to := range []string{"/file", "/folder/"} {
		export := "export -r /h --to " + t.TempDir() + to
		for _, login := range []string{"", "", " --zookeeper-user owner:pw"} {
			p.must(t, export+login)
		}
		p.want(t, "the earlier export stays", export)
	}
}

func TestCommandsBelowClosedZnodes(t *testing.T) {
	p, acl := startOwnPlace(t), " --acl digest:"+zk.DigestACL(0, "owner", "pw")[0].ID+":cdrwa"
	p.must(t, "put /a/b/c v")
	p.must(t, "put /a/d v")
	undo := undoIn(p.must(t, "import --yes "+p.importText(t, `{"name":"/a/b/c","value":"new"} {"name":"/a/d","value":"new"}`)))
	export := t.TempDir() + "/a.jsonl"
	p.must(t, "export -r /a --to "+export)
	for _, closed := range []string{"/a/b", "/a"} {
		p.must(t, "put "+closed+acl)
		p.want(t, "could not be restored", undo+" --yes")
		p.want(t, "may not read", "export -r /a --to "+export)
	}
	if text, err := os.ReadFile(export); !strings.Contains(string(text), "/a/b/c") {
		t.Errorf("a failed export has replaced the good one: %s, %v", text, err)
	}
	p.want(t, "1 changed", undo+" --yes --zookeeper-user owner:pw")

	var lines strings.Builder
	for i := range 400 { // They are more than the buffers of a connection hold.
		fmt.Fprintf(&lines, `{"name":"/large/%d","value":"%0100000d"} `, i, i)
	}
	p.must(t, "import "+p.importText(t, lines.String()))
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.endpoint+"/okapi/v1/items?name=/large", nil)
	succeed(t, err)
	answer, err := http.DefaultClient.Do(request)
	succeed(t, err)
	defer answer.Body.Close()
	p.must(t, "put /large"+acl)
	if all, _ := io.ReadAll(answer.Body); !strings.Contains(string(all), "you may not read /large") {
		t.Errorf("a walk whose top was closed ends after %d lines, without an error", strings.Count(string(all), "\n"))
	}
}

func TestCommandsDoNotGrowWithPermissions(t *testing.T) {
	p := startOwnPlace(t)
	for _, line := range []string{"put /a/b/c old", "put /a/d old", "put /a/b/c new", "put /a/d new", "put /a/b --acl world:anyone:a"} {
		p.must(t, line)
	}
	output := atTerminal(t, p.args("restore -r /a --rev 3"), func() { p.must(t, "put /a/b --acl world:anyone:cdrwa") }, func(*os.Process) {})
	if p.want(t, "new", "get /a/b/c"); !strings.Contains(output, "changed since the plan") {
		t.Errorf("no reason in %s", output)
	}
}

// One item leaves the plan and another one enters it, so the number of changes stays.
func TestCommandsDoNotChangeWithCompaction(t *testing.T) {
	p := startOwnPlace(t)
	p.must(t, "put key:c/a 1")
	p.must(t, "put key:c/b 1")
	undo := undoIn(p.must(t, "rm -r key:c --yes"))
	p.must(t, "put key:c/a other")
	output := atTerminal(t, p.args(undo), func() {
		p.must(t, "rm key:c/a")
		last, err := p.etcd.Put(t.Context(), "c/b", "other")
		succeed(t, err)
		succeed(t, errorOf(p.etcd.Compact(t.Context(), last.Header.Revision, clientv3.WithCompactPhysical())))
	}, func(*os.Process) {})
	if p.want(t, "does not exist", "get key:c/a"); !strings.Contains(output, "changed since the plan") {
		t.Errorf("no reason in %s", output)
	}
}

func TestCommandsUndoOntoImplicitZnodes(t *testing.T) {
	p := startOwnPlace(t)
	p.must(t, "put /app precious --acl ip:127.0.0.0/8:cdrwa")
	p.must(t, "put /app/conf 1")
	undo := undoIn(p.must(t, "rm -r /app --yes"))
	succeed(t, errorOf(p.etcd.Put(t.Context(), "/zk/app/heartbeat", "alive")))
	p.must(t, undo+" --yes")
	p.want(t, `"kind":"persistent","value":"precious","acl":[{"perms":"cdrwa","scheme":"ip"`, "export /app")
	p.want(t, `"value":"1"`, "export /app/conf")
	p.want(t, "alive", "get /app/heartbeat")
}

func TestCommandsSayWhatTheyDo(t *testing.T) {
	p := startOwnPlace(t)
	for _, key := range []string{"/gate", "/gate/", "/gate/route"} {
		p.must(t, "put key:"+key+" v")
	}
	p.want(t, "with and without a slash", "cp -r key:/gate /gate --yes")
	p.must(t, "get /gate/route")
	p.want(t, "the export is empty: key:/zk/gate does not exist, but there is a znode", "export -r key:/zk/gate")
	p.want(t, "needs a local path", "export -r /gate --to s3://backups/gate/")
	p.want(t, "needs a local path", "snapshot save s3://backups/all")
	for _, line := range []string{"export all.backup s3://backups/zk", "restore all.backup --data-dir s3://backups/data"} {
		if answer := tools.RunOkapi(t, strings.Fields("snapshot "+line)...); !strings.Contains(answer.Messages, "needs a local path") {
			t.Errorf("okapi snapshot %s: %v", line, answer)
		}
	}
	p.want(t, "backups and an okapi's history on disk keep it", "compact 2")
	p.want(t, "--yes=key:", "import --delete --yes "+p.importText(t, `{"name":"key:","kind":"folder","last":true}`))
}

// The memory forgets the history of znodes, and later that of keys.
func TestCommandsOutlastTheMemory(t *testing.T) {
	p := startOwnPlace(t)
	for _, line := range []string{"put key:config good", "put /other one", "put /other two", "put key:config bad", "forget /other --yes"} {
		p.must(t, line)
	}
	undo := undoIn(atTerminal(t, p.args("restore key:config --rev 2"), func() {}, func(*os.Process) {}))
	p.want(t, "good", "get key:config")
	last, err := p.etcd.Put(t.Context(), "later", "")
	succeed(t, err)
	succeed(t, errorOf(p.etcd.Compact(t.Context(), last.Header.Revision, clientv3.WithCompactPhysical())))
	p.must(t, undo+" --yes")
	p.want(t, "bad", "get key:config")
}

func TestCommandsCanBePasted(t *testing.T) {
	p := startOwnPlace(t)
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if _, err := exec.LookPath(shell); err != nil {
			missing(t, "no "+shell+": apt-get install "+shell)
		}
		for _, name := range []string{"/zero\u200bwidth", `/b\';exit 9;#`, `/\\ $(x) "!*~{a,b}\`, "key:=%\u00a0"} {
			tools.RunOkapi(t, append(p.args("put"), name, "v")...)
			undo := undoIn(atTerminal(t, append(p.args("rm"), name), nil, nil))
			out, err := exec.CommandContext(t.Context(), shell, "-c", tools.Okapi+" "+undo+" --yes --endpoints "+p.endpoint).CombinedOutput()
			if got := tools.RunOkapi(t, append(p.args("get"), name)...); err != nil || got.Out != "v" {
				t.Errorf("%s: %s: %v\n%s%v", shell, undo, err, out, got)
			}
		}
	}
}
