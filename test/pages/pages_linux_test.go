package pages

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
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

// pageTimeout ends a page that hangs. The README builds okapi, which takes minutes beside other steps.
const pageTimeout = 15 * time.Minute

// sceneTable has bash commands that run before a block, by the page and the name in the block's mark. They do what the
// page describes in words. Blocks that need no scene need no mark.
type sceneTable map[string]map[string]string

// afterPage names the scene that runs after the last block of a page, to check what its commands have done.
const afterPage = "after the page"

// oldReleases are the pages that need an earlier binary, with its commit. Their scenes find it in $released.
var oldReleases = map[string]string{"docs/operating/upgrading.md": harness.EighthLevel}

func allScenes() sceneTable {
	all := sceneTable{}
	for _, part := range []sceneTable{startScenes, installScenes, operateScenes, migrateScenes, useScenes} {
		maps.Copy(all, part)
	}
	return all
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
	for name := range allScenes() {
		pages = append(pages, filepath.Join(root, name))
	}
	slices.Sort(pages)
	for _, page := range slices.Compact(pages) {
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
	for page, scene := range allScenes() {
		blocks := commandBlocks(t, filepath.Join("../..", page))
		for name := range scene {
			if name != afterPage && !slices.ContainsFunc(blocks, func(b pagetest.Block) bool { return b.Name == name }) {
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
	indent := strings.TrimSuffix(block.Text, strings.TrimLeft(block.Text, " ")) // of a block in a list
	for line := range strings.Lines(block.Text) {
		line = strings.TrimPrefix(line, indent)
		command, isCommand := strings.CutPrefix(line, "$ ")
		if block.Language != "console" || !isCommand {
			script.WriteString(line)
			continue
		}
		fmt.Fprintf(&script, "%sprinted %s <<'SHOWN'\n", end, shellQuote(strings.TrimSpace(command)))
		end = "SHOWN\n"
	}
	return script.String() + end
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// run runs the commands of a page with their own network and mounts.
func run(t *testing.T, root, page string, blocks []pagetest.Block) {
	harness.RequireNamespaces(t)
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	scene, known := allScenes()[page]
	if !known {
		t.Fatalf("%s has commands, and nothing says here what they need", page)
	}
	home := t.TempDir()
	var script strings.Builder
	fmt.Fprintf(&script, "root=%s home=%s okapi=%s\n%s\n", root, home, tools.Okapi, prelude)
	if commit := oldReleases[page]; commit != "" {
		fmt.Fprintf(&script, "released=%s\n", harness.ReleasedProgram(t, commit))
	}
	for i, block := range blocks {
		if block.Name != "" {
			fmt.Fprintf(&script, "blocks[%s]=%s\n", block.Name, shellQuote(commands(block)))
		}
		fmt.Fprintf(&script, "%s\necho '>>> block %d'\nset -v\n%s\nset +v\n", scene[block.Name], i+1, commands(block))
	}
	fmt.Fprintln(&script, scene[afterPage])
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
