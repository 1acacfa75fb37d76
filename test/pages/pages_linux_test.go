package pages

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
	"github.com/okapi-kv/okapi/test/harness"
)

// prelude prepares the shell for a page's commands.
//
//go:embed prelude.sh
var prelude string

// pageTimeout is the time limit for the commands of one page.
const pageTimeout = 5 * time.Minute

// scenes are bash commands that run before a block of a page, by the name in the block's mark. They do what the page
// describes in words. Blocks that need no scene need no mark.
var scenes = map[string]map[string]string{
	"README.md": {
		"install":      `git clone --quiet "$root" okapi; cd okapi`,
		"first-minute": `until grep -q "feature level raised" server.log; do sleep 0.1; done`, // It is a change, too.
	},
	"docs/operating/alerts.md": {
		"endpoint-status": `three; unset ETCDCTL_ENDPOINTS`,
	},
	"docs/operating/automatic-backups.md": {
		"backup-to": `mount -t tmpfs none /mnt`,
		"list":      `okapi put /app/config 8080; until okapi get /app/config --from /mnt/backups/okapi; do sleep 0.5; done`,
	},
	"docs/operating/backup.md": {
		"save":           `okapi serve; etcdctl put a 1; zkCli.sh create /b 2; okapi put /app/config 8080`,
		"admin-server":   `okapi serve --listen-zookeeper-admin 127.0.0.1:8080 --zookeeper-super-digest "super:$(printf super:secret | openssl dgst -sha1 -binary | base64)"`,
		"restore-member": `mkdir n1; cp everything.backup n1; cd n1`,
		"from-etcd": `cd "$home"; stop; machine 4; mkdir -p /var/lib/zookeeper; echo "10.0.0.4 old-etcd" >>/etc/hosts; etcd --listen-client-urls http://10.0.0.4:2379 --advertise-client-urls http://10.0.0.4:2379
			etcdctl put a 1; rm -rf restored.data; unset ETCDCTL_ENDPOINTS`,
		"from-zookeeper": `stop; cp -r "$root/internal/interop/zkfile/testdata/version-2" /var/lib/zookeeper/`,
		"to-zookeeper":   `stop; rm -r okapi.data; okapi serve`, // Access lists protect some of the znodes before.
		"to-etcd":        `stop; okapi serve; etcdctl snapshot save backup.db; stop`,
	},
	"docs/operating/four-letter-words.md": {
		"srvr": `okapi serve`,
	},
	"docs/operating/in-place.md": {
		"link":            `cp "$okapi" /usr/local/bin/okapi; PATH=/usr/local/bin:$PATH`,
		"etcdutl-restore": `etcdctl snapshot save backup.db`,
		"zookeeper":       `stop; printf 'dataDir=%s/zookeeper\nclientPort=2181\n' "$home" >/etc/zookeeper/conf/zoo.cfg`,
	},
	"docs/operating/members.md": {
		"list": `export OKAPI_ZOOKEEPER_SUPER_DIGEST=super:$(printf super:secret | openssl dgst -sha1 -binary | base64)
			three; okapi member move-leader n1; (machine 3; stop); until okapi member list | grep 'not heard of'; do sleep 0.2; done`,
		"add":                 `machine 3; okapi serve --config-file okapi.yaml; machine 1`,
		"promote":             `asPrinted 4`,
		"replace":             `machine 3; stop; rm -rf /var/lib/okapi3; machine 1`,
		"promote-replacement": `asPrinted 3`,
	},
	"docs/operating/monitoring.md": {
		"endpoint-status": `three`,
	},
	"docs/operating/on-call.md": {
		"monitor": `okapi serve; okapi user add ann:secret`,
	},
	"docs/operating/three-machines.md": {
		"serve": `three; stop`,
		"list":  `unset ETCDCTL_ENDPOINTS`,
	},
	"docs/operating/tls.md": {},
	"docs/operating/users.md": {
		"add-root": `okapi serve`,
	},
	"docs/v2.md": {
		"keys": `okapi serve --enable-v2`,
	},
}

// elsewhere are the pages whose commands need more than one machine, for example Kubernetes, with the tests that run
// them.
var elsewhere = map[string]string{
	"docs/operating/containers.md": "deploy/image",
	"docs/operating/discovery.md":  "internal/server", // which has a DNS server
	"docs/operating/install.md":    "deploy/packages",
	"docs/operating/kubernetes.md": "test/chart",
}

func TestPages(t *testing.T) {
	root, err := harness.ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob(filepath.Join(root, "docs/operating/*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range append(pages, filepath.Join(root, "docs/v2.md"), filepath.Join(root, "README.md")) {
		name, err := filepath.Rel(root, page)
		if err != nil {
			t.Fatal(err)
		}
		if blocks := commandBlocks(t, page); len(blocks) > 0 && elsewhere[name] == "" {
			t.Run(name, func(t *testing.T) { run(t, root, name, blocks) })
		}
	}
}

// TestScenesHaveBlocks fails for a scene that would never run, because its page lacks the mark.
func TestScenesHaveBlocks(t *testing.T) {
	for page, scene := range scenes {
		blocks := commandBlocks(t, filepath.Join("../..", page))
		for name := range scene {
			if !slices.ContainsFunc(blocks, func(b pagetest.Block) bool { return b.Name == name }) {
				t.Errorf("%s has no commands with the mark <!--block %s-->", page, name)
			}
		}
	}
}

// commandBlocks returns the blocks of a page with bash commands.
func commandBlocks(t *testing.T, file string) []pagetest.Block {
	t.Helper()
	return slices.DeleteFunc(pagetest.Blocks(t, file), func(b pagetest.Block) bool {
		return b.Language != "sh" && b.Language != "console"
	})
}

// commands returns a block as bash. In a console block, the lines below a command are compared with its output.
func commands(block pagetest.Block) string {
	var script strings.Builder
	end := ""
	for line := range strings.Lines(block.Text) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		if block.Language != "console" || !isCommand {
			script.WriteString(line)
			continue
		}
		fmt.Fprintf(&script, "%sprinted '%s' <<'SHOWN'\n", end, strings.ReplaceAll(strings.TrimSpace(command), "'", `'\''`))
		end = "SHOWN\n"
	}
	return script.String() + end
}

// run runs the commands of a page with their own network and mounts.
func run(t *testing.T, root, page string, blocks []pagetest.Block) {
	harness.RequireNamespaces(t)
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	scene, known := scenes[page]
	if !known {
		t.Fatalf("%s has commands, and nothing says here what they need", page)
	}
	home := t.TempDir()
	var script strings.Builder
	fmt.Fprintf(&script, "root=%s home=%s okapi=%s\n%s\n", root, home, tools.Okapi, prelude)
	for i, block := range blocks {
		fmt.Fprintf(&script, "%s\necho '>>> block %d'\nset -v\n%s\nset +v\n", scene[block.Name], i+1, commands(block))
	}
	file := filepath.Join(t.TempDir(), "page.sh")
	if err := os.WriteFile(file, []byte(script.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", file)
	caches, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	folders := strings.Fields(string(caches))
	cmd.Env = append(os.Environ(), "GOCACHE="+folders[0], "GOMODCACHE="+folders[1], "PATH="+filepath.Dir(tools.Okapi)+":"+filepath.Dir(tools.ZKCli)+":"+os.Getenv("PATH"))
	cmd.WaitDelay = 10 * time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
