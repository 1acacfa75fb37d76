package conformance

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

const closedACL = `"acl":[{"perms":"cdrwa","scheme":"ip","id":"127.0.0.1"}]`

// changeOf runs a command, and returns the numbers of its first and last change.
func (p *commandPlace) changeOf(t *testing.T, line string) (first, last int) {
	t.Helper()
	undo := undoIn(p.must(t, line))
	numbers := regexp.MustCompile(`--before \d+ --\S+ \d+`).FindString(undo)
	if _, err := fmt.Sscanf(numbers, "--before %d %s %d", &first, new(string), &last); err != nil {
		t.Fatalf("%q: %v", undo, err)
	}
	return first, last
}

// Two imports stand for the steps of one command, so that another client can write exactly between them.
func TestCommandsUndoParentsInSpans(t *testing.T) {
	p := startOwnPlace(t, "--reap-interval", "100ms")
	for top, c := range map[string]struct{ other, want string }{
		"/own":   {"/beside other", `"kind":"persistent","value":"precious"`},
		"/value": {"/p other", `"value":"other"`},
		"/wider": {"/p --acl world:anyone:cdrwa", `"value":"precious","acl":[{"perms":"cdrwa","scheme":"ip"`},
		"/acl":   {"/p --acl ip:127.0.0.1:cdrwa", `"value":"precious",` + closedACL},
	} {
		p.must(t, "put "+top+"/p precious --acl ip:127.0.0.1:cdrwa,ip:127.0.0.2:r")
		p.must(t, "put "+top+"/p/child v")
		first, beforeOther := p.changeOf(t, "import --yes "+p.importText(t, `{"name":"`+top+`/p","value":"","kind":"container"}`))
		p.must(t, "put "+top+c.other)
		afterOther, last := p.changeOf(t, "rm -r --yes "+top+"/p/child")
		p.releaseContainer(t, top+"/p")
		p.awaitReaper(t, top+"/p")
		p.must(t, fmt.Sprintf("restore -r %s --yes --before %d --through %d --except %d-%d", top, first, last, beforeOther+1, afterOther-1))
		p.want(t, c.want, "export "+top+"/p")
	}
}

func TestCommandsUndoImplicitParentsInSpans(t *testing.T) {
	p := startOwnPlace(t)
	implicit, err := p.etcd.Put(t.Context(), "/zk/p/child", "")
	succeed(t, err)
	p.must(t, "put /p precious --acl ip:127.0.0.1:cdrwa")
	first, beforeOther := p.changeOf(t, fmt.Sprint("restore -r /p --yes --rev ", implicit.Header.Revision))
	p.must(t, "put /other v")
	afterOther, last := p.changeOf(t, "rm -r --yes /p")
	p.must(t, fmt.Sprintf("restore -r /p --yes --before %d --through %d --except %d-%d", first, last, beforeOther+1, afterOther-1))
	p.want(t, `"value":"precious",`+closedACL, "export /p")
}

func (p *commandPlace) awaitReaper(t *testing.T, name string) {
	t.Helper()
	waittest.Eventually(t, "the reaper", func() string {
		if !tools.RunOkapi(t, p.args("get "+name)...).Failed() {
			return name + " exists"
		}
		return ""
	})
}

// The file in new/ needs a parent, so the step may create parents.
func (p *commandPlace) needsClosedParent(t *testing.T, top string) {
	if p.zk == nil {
		return
	}
	dir := t.TempDir()
	succeed(t, os.Mkdir(dir+"/vault", 0o700), os.Mkdir(dir+"/new", 0o700))
	for _, name := range []string{"/port", "/new/a", "/vault/secret"} {
		succeed(t, os.WriteFile(dir+name, []byte("imported"), 0o600))
	}
	p.must(t, "put "+top+"/port 1")
	p.must(t, "put "+top+"/vault v --acl ip:127.0.0.1:cdrwa")
	atTerminal(t, p.args("import "+dir+" --to "+top), func() { p.must(t, "rm --yes "+top+"/vault") }, func(*os.Process) {})
	p.want(t, "does not exist", "get "+top+"/vault")
	p.want(t, "imported", "get "+top+"/new/a")
	p.must(t, "put "+top+"/vault v --acl ip:127.0.0.1:cdrwa")
	gaps := p.importText(t, `{"name":"`+top+`/port","value":"2"} {"name":"`+top+`/vault/secret","value":""}`)
	atTerminal(t, p.args("import "+gaps), func() { p.must(t, "put "+top+"/vault --acl world:anyone:cdrwa") }, func(*os.Process) {})
	p.want(t, "does not exist", "get "+top+"/vault/secret")
	p.want(t, "comes after its children", "import --yes "+p.importText(t, `{"name":"`+top+`/x","value":""} {"name":"`+top+`","value":"",`+closedACL+`}`))
}

func TestCommandsMirrorImplicitZnodes(t *testing.T) {
	p := startOwnPlace(t)
	p.must(t, "put /m/gone v")
	succeed(t, errorOf(p.etcd.Put(t.Context(), "/zk/m/gone/implicit/leaf", "")))
	p.must(t, "put /m/d --file /dev/null --acl ip:127.0.0.1:cdrwa,world:anyone:r")
	p.must(t, "import --delete --yes "+p.importText(t, `{"name":"/m","value":""} {"name":"/m/d","kind":"implicit",`+closedACL+`} {"name":"/m/d/x","value":"","last":true}`))
	p.want(t, "does not exist", "get /m/gone")
	p.want(t, closedACL, "export /m/d/x")
}

func TestCommandsOpenNothingThroughImplicitZnodes(t *testing.T) {
	p, dir := startOwnPlace(t), t.TempDir()
	p.must(t, "put /org v --acl ip:127.0.0.1:cdrwa")
	p.must(t, "put /org/open v --acl world:anyone:cdrwa")
	p.must(t, "import "+p.importText(t, `{"name":"/org/open/d","kind":"implicit",`+closedACL+`} {"name":"/org/open/d/x","value":""}`))

	p.must(t, "put /app v --acl ip:127.0.0.1:cdrwa,world:anyone:r")
	p.must(t, "export -r /app --to "+dir)
	p.must(t, "put /app/db secret --acl ip:127.0.0.1:cdrwa")
	succeed(t, os.Mkdir(dir+"/db", 0o700), os.WriteFile(dir+"/db/new", nil, 0o600))
	p.must(t, "import --keep-existing "+dir)
	p.must(t, "import --yes "+dir)
	p.must(t, "import --yes --delete "+dir)
	p.must(t, "put /app/other v --acl ip:127.0.0.1:cdrwa,ip:127.0.0.2:rw")
	succeed(t, os.Mkdir(dir+"/other", 0o700), os.WriteFile(dir+"/other/new", nil, 0o600))
	p.want(t, "conflicts with", "import --yes "+dir)
	p.want(t, "does not exist", "get /app/other/new")

	p.must(t, "put /most v --acl ip:127.0.0.1:cdrwa,world:anyone:cdrw")
	p.must(t, "put /most/s secret --acl ip:127.0.0.1:cdrwa")
	first, last := p.changeOf(t, "rm /most/s")
	succeed(t, errorOf(p.etcd.Put(t.Context(), "/zk/most/s/child", "")))
	p.must(t, fmt.Sprintf("restore /most/s --yes --before %d --through %d", first, last))

	for _, name := range []string{"/org/open/d", "/app/db", "/app/db/new", "/most/s"} {
		t.Run(name, func(t *testing.T) { p.want(t, closedACL, "export "+name) })
	}
}

func TestCommandsImportBelowReadOnlyParent(t *testing.T) {
	p, dir, ctx := startOwnPlace(t), t.TempDir(), t.Context()
	p.must(t, "put /app v --acl ip:127.0.0.1:cdrwa")
	succeed(t, os.Mkdir(dir+"/new", 0o700), os.WriteFile(dir+"/new/x", nil, 0o600),
		errorOf(p.etcd.UserAdd(ctx, "root", "r")), errorOf(p.etcd.UserGrantRole(ctx, "root", "root")),
		errorOf(p.etcd.UserAdd(ctx, "u", "p")), errorOf(p.etcd.RoleAdd(ctx, "r")), errorOf(p.etcd.UserGrantRole(ctx, "u", "r")),
		errorOf(p.etcd.RoleGrantPermission(ctx, "r", "/zk", "/zl", clientv3.PermissionType(clientv3.PermRead))),
		errorOf(p.etcd.RoleGrantPermission(ctx, "r", "/zk/app/", "/zk/app0", clientv3.PermissionType(clientv3.PermReadWrite))),
		errorOf(p.etcd.AuthEnable(ctx)))
	p.must(t, "import "+dir+" --to /app --user u:p")
	p.want(t, closedACL, "export /app/new/x --user u:p")
}

func TestCommandsKeepEarlierExports(t *testing.T) {
	p := startOwnPlace(t)
	for name, top := range map[string]string{"key:app/a": "key:app/", "key:k/": "key:k/", "/a": "/"} {
		link := t.TempDir() + "/link"
		succeed(t, os.Symlink("file", link))
		for _, to := range []string{link, t.TempDir() + "/file", t.TempDir() + "/folder/"} {
			export := "export -r " + top + " --to " + to
			for _, line := range []string{export, export, "put " + name + " precious", export, "rm " + name} {
				p.must(t, line)
			}
			p.want(t, "the earlier export stays", export)
			p.must(t, "import "+to)
			p.must(t, "rm "+name)
		}
	}
}

func TestCommandsUpdatePartialExports(t *testing.T) {
	p, export := startOwnPlace(t), "export -r /s --to "+t.TempDir()
	for _, line := range []string{"put /s/gone v", "put /s/a:b/c v", export, "put /s/hidden v --acl ip:127.0.0.2:cdrwa", "rm /s/gone"} {
		p.must(t, line)
	}
	p.want(t, "stays as it is", export)
	for _, line := range []string{"put /s/gone v", "rm /s/gone"} {
		p.must(t, line)
		p.want(t, "the export lacks 1 znode", export)
	}
	p.must(t, "put /s/a:b --acl ip:127.0.0.2:cdrwa")
	p.want(t, "stays as it is", export)
}

func TestCommandsRefuseATimeInAForeignBackup(t *testing.T) {
	p, server := startOwnPlace(t), startEnsemble(t, 1).Members[0]
	succeed(t, errorOf(createAt(connectZK(t, server.ZooKeeper), "/a")))
	server.Kill()
	p.want(t, "--at cannot choose", "restore /a --yes --at 1h --from "+server.DataDir)
	p.want(t, "no numbers of changes", "restore /a --yes --before 3 --from "+server.DataDir)
}

func TestCommandsImportOnePartOfAnExport(t *testing.T) {
	p, dir := startOwnPlace(t), t.TempDir()
	p.must(t, "import "+p.importText(t, `{"name":"/app/vault","value":"",`+closedACL+`} {"name":"/app/vault/ids","value":"","sequence":70} {"name":"/app/vault/ids/x","value":""}`))
	p.must(t, "put /app/hidden v --acl ip:127.0.0.2:r")
	p.want(t, "the export lacks", "export -r /app --to "+dir)
	p.want(t, "--to is empty", "import "+dir+" --to=")
	p.want(t, "--context is empty", "import "+dir+" --context=")
	part := "import --yes " + dir + "/vault/ids --to /ids"
	if got := tools.RunOkapi(t, p.args(part+" --delete")...); !got.Failed() {
		t.Errorf("%v\nwant a refusal of a partial export", got)
	}
	p.must(t, part)
	p.want(t, closedACL, "export /ids/x")
	p.want(t, `"sequence":70`, "export /ids")
	p.want(t, "--if-tag is empty", "rm /ids/x --if-tag=")

	keys := t.TempDir()
	for _, line := range []string{"put key:a/db own", "put key:a/db/host h", "export -r key:a/ --to " + keys, "import " + keys + "/db --to key:b"} {
		p.must(t, line)
	}
	p.want(t, `"value":"own"`, "export key:b")
	p.want(t, `"value":"h"`, "export key:b/host")
	p.want(t, "the folder itself is left out", "import "+keys+"/db --to key:c/")
	succeed(t, os.Symlink("nowhere", keys+"/link"))
	p.want(t, "no such file", "import "+keys)
}

func TestCommandsMirrorKeepsParents(t *testing.T) {
	p := startOwnPlace(t)
	for _, line := range []string{"key:s/a-b v", "key:s/a/x v", "key:s/gone-not v", "/m/gone v", "/m/gone/child v", "/m/old/a/b v", "/m/a old --acl ip:127.0.0.1:cdrwa"} {
		p.must(t, "put "+line)
	}
	p.must(t, "cp -r --delete --yes key:s/ /m")
	p.want(t, `"value":"",`+closedACL, "export /m/a")
	p.want(t, closedACL, "export /m/a/x")
	p.want(t, "does not exist", "get /m/gone")
	p.want(t, "does not exist", "get /m/old")

	lease, err := p.etcd.Grant(t.Context(), 600)
	succeed(t, err)
	p.must(t, "put /m/locks v")
	succeed(t, errorOf(p.etcd.Put(t.Context(), "/zk/m/locks/l", "", clientv3.WithLease(lease.ID))),
		errorOf(p.etcd.Put(t.Context(), "/zk/m/listed/x", "")), errorOf(p.etcd.Put(t.Context(), "s/listed", "")))
	p.must(t, "cp -r --delete --yes key:s/ /m")
	p.want(t, `"kind":"persistent"`, "export /m/listed")
}

func TestCommandsImportNestedExports(t *testing.T) {
	p, dir := startOwnPlace(t), t.TempDir()
	for _, line := range []string{"put /app/db/pw old", "export -r /app --to " + dir, "rm -r --yes /app"} {
		p.must(t, line)
	}
	p.must(t, "import "+p.importText(t, `{"name":"/app/db","value":"","sequence":70,`+closedACL+`} {"name":"/app/db/pw","value":"secret"}`))
	p.want(t, "is not empty", "export -r /app/db --to "+dir+"/db/")
	p.must(t, "import --dry-run "+dir)
	succeed(t, os.RemoveAll(dir+"/db"))
	p.must(t, "export -r /app/db --to "+dir+"/db/")
	p.want(t, "has another export", "export -r /app --to "+dir)
	p.want(t, "does not exist", "export -r /typo --to "+dir+"/typo/")
	for _, from := range []string{dir + "/db", dir} {
		p.must(t, "rm -r --yes /app/db")
		p.must(t, "import --yes "+from)
		p.want(t, closedACL, "export /app/db/pw")
		p.want(t, `"sequence":70`, "export /app/db")
	}
	succeed(t, os.RemoveAll(dir+"/db"))
	p.must(t, "export /app/db --to "+dir+"/db/")
	if got := tools.RunOkapi(t, p.args("import --yes --delete "+dir)...); !got.Failed() {
		t.Errorf("%v\nwant a refusal of a partial export", got)
	}
}

func TestCommandsLockTheirFolder(t *testing.T) {
	p, dir := startOwnPlace(t), t.TempDir()
	lock, err := vfs.ReadOnly().Lock(dir)
	succeed(t, err)
	p.want(t, "another export", "export -r / --to "+dir)
	succeed(t, lock.Close())
	p.must(t, "export -r / --to "+dir)
}

func TestCommandsMirrorNoEmptyCluster(t *testing.T) {
	p := startOwnPlace(t)
	p.must(t, "put key:backup/a v")
	p.want(t, "there is nothing at /", "cp -r --delete --yes / key:backup/")
}

func TestCommandsHoldContainers(t *testing.T) {
	p := startOwnPlace(t, "--reap-interval", "100ms")
	load := func(flags, text string) { p.must(t, "import --yes "+flags+" "+p.importText(t, text)) }
	for _, name := range []string{"/raised", "/emptied", "/restored", "/nested"} {
		p.must(t, "create --container "+name+" precious")
	}
	load("--keep-existing", `{"name":"/raised","value":"new","sequence":7}`)
	load("", `{"name":"/kind","value":"","sequence":7}`)
	load("", `{"name":"/kind","value":"precious","kind":"container"}`)
	load("", `{"name":"/large","kind":"container","value":"`+strings.Repeat("precious", 80_000)+`"}`)
	p.must(t, "mv --yes /large /moved")
	load("", `{"name":"/nested/c","value":"","kind":"container"} {"name":"/blank","value":"","kind":"container"}`)
	for _, parent := range []string{"/emptied", "/restored", "/nested/c"} {
		p.must(t, "put "+parent+"/x v")
		p.must(t, "rm -r --yes "+parent+"/x")
	}
	p.must(t, undoIn(p.must(t, "rm -r --yes /restored"))+" --yes")
	p.must(t, "put /blank/x v")
	p.must(t, "rm /blank/x")
	p.awaitReaper(t, "/blank")
	for _, name := range []string{"/raised", "/emptied", "/restored", "/nested/c", "/kind", "/moved"} {
		p.want(t, `"kind":"container"`, "export "+name)
		p.releaseContainer(t, name)
		p.awaitReaper(t, name)
	}
}

// releaseContainer lets a client delete the last child of a held container.
func (p *commandPlace) releaseContainer(t *testing.T, name string) {
	p.must(t, "put "+name+"/x v")
	succeed(t, errorOf(p.etcd.Delete(t.Context(), "/zk"+name+"/x")))
}

func TestCommandsKeepOtherFiles(t *testing.T) {
	p, dir := startOwnPlace(t), t.TempDir()
	p.must(t, "put /a/x v")
	p.want(t, "the earlier export stays", "export -r key:typo --to "+p.importText(t, `[{"name": "/a", "value": "v"}]`))
	p.must(t, "export -r /a --to "+dir)
	succeed(t, os.Mkdir(dir+"/db", 0o700), os.WriteFile(dir+"/db/%value", []byte("mine"), 0o600))
	p.must(t, "put /a/db v")
	p.want(t, "is not from an export", "export -r /a --to "+dir)
}

func TestCommandsImportGoesOnAfterAHugeValue(t *testing.T) {
	p := startOwnPlace(t)
	file := p.importText(t, `{"name":"/a","value":"`+strings.Repeat("x", 3<<20)+`"} {"name":"/b","value":"next"}`)
	p.want(t, "larger than a request", "import "+file)
	p.want(t, "next", "get /b")
}

func TestCommandsPlanNoRemovalOfAParent(t *testing.T) {
	p := startOwnPlace(t)
	first, _ := p.changeOf(t, "import "+p.importText(t, `{"name":"/a","value":"v"} {"name":"/a/b","value":"v"}`))
	if out := p.must(t, fmt.Sprint("restore --dry-run /a --before ", first)); strings.Contains(out, "1 removed") {
		t.Errorf("the plan removes a znode with a child:\n%s", out)
	}
}

func TestCommandsMoveBesideAClient(t *testing.T) {
	p := startOwnPlace(t)
	run := func(lines ...string) func() {
		return func() {
			for _, line := range lines {
				p.must(t, line)
			}
		}
	}
	run("put /queue v", "put /taken v", "put /tree/a v", "put /tree/b v")()
	for _, c := range []struct {
		line, want string
		meanwhile  func()
	}{
		{"mv /queue /taken", "has begun to use", run("put /queue/x v", "rm /queue/x")},
		{"mv /tree /moved", "okapi tree /tree", run("put /tree/a new")},
	} {
		if out := atTerminal(t, p.args(c.line), c.meanwhile, func(*os.Process) {}); !strings.Contains(out, c.want) {
			t.Errorf("%s: want %q in\n%s", c.line, c.want, out)
		}
	}
}

// forget moves the floor to the present revision, and an ACL does not move that.
func TestCommandsUndoAtTheFloor(t *testing.T) {
	p := startOwnPlace(t, "--history", "0")
	for _, line := range []string{"put /app v", "put /pw secret", "put /pw new", "forget --yes /pw"} {
		p.must(t, line)
	}
	undo := undoIn(p.must(t, "import --yes "+p.importText(t, `{"name":"/app","value":"v",`+closedACL+`}`)))
	saved, words := t.TempDir()+"/saved", strings.Fields(undo)
	p.must(t, "snapshot save "+saved)
	p.want(t, "would change 1", "restore --dry-run /app --from "+saved+" --before "+words[slices.Index(words, "--before")+1])
	p.want(t, "1 changed", undo+" --yes")
	if out := p.must(t, "log -r / --values"); strings.Contains(out, "secret") {
		t.Errorf("the forgotten value is in\n%s", out)
	}
}

// Above 7/8 of its quota, the tree forgets each change at once.
func TestCommandsInANearlyFullTree(t *testing.T) {
	for _, history := range []string{"1h", "0"} {
		p := startOwnPlace(t, "--tree-prefix", "", "--tree-quota-bytes", "1MiB", "--history", history)
		p.must(t, "import "+p.importText(t, `{"name":"/large","value":"`+strings.Repeat("x", 930_000)+`"}`))
		p.must(t, "put /app/a precious")
		remove := func(other string) string {
			return atTerminal(t, p.args("rm -r /app"), func() { p.must(t, "put "+other+" new") }, func(*os.Process) {})
		}
		out := remove("/other")
		if !strings.Contains(out, "removed 2") {
			t.Fatal(out)
		}
		if history != "0" {
			p.must(t, undoIn(out)+" --yes")
			p.want(t, "precious", "get /app/a")
		}
		p.must(t, "put /app/a old")
		remove("/app/a")
		p.want(t, "new", "get /app/a")
	}
}
