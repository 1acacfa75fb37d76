package recipes_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
	"github.com/okapi-kv/okapi/test/harness"
)

var goGet = flag.Bool("recipes.get", false, `get the module with "go get" from the last commit of this clone, into an empty module cache`)

const module = "github.com/okapi-kv/okapi/recipes"

// The README's program runs as it stands, in a new module.
func TestReadme(t *testing.T) {
	t.Parallel()
	root, dir := must(harness.ProjectRoot()), t.TempDir()
	readme := filepath.Join(root, "recipes", "README.md")
	env := append(os.Environ(), "GOFLAGS=-mod=mod -modcacherw -buildvcs=false")
	run := func(command ...string) string {
		t.Helper()
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	run("go", "mod", "init", "example.com/invoices")
	if *goGet {
		env = append(env, "GOPRIVATE=github.com/okapi-kv", "GOMODCACHE="+t.TempDir(), "GIT_ALLOW_PROTOCOL=file",
			"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+root+".insteadOf", "GIT_CONFIG_VALUE_0=https://github.com/okapi-kv/okapi")
		t.Log(run(strings.Fields(pagetest.Named(t, readme, "go-get"))...))
	} else {
		run("go", "mod", "edit", "-require", module+"@v0.0.0", "-replace", module+"="+filepath.Join(root, "recipes"))
		run("cp", filepath.Join(root, "recipes", "go.sum"), ".")
	}
	ok(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(pagetest.Named(t, readme, "program")), 0o644))
	run("go", "build")
	for _, name := range []string{"okapi,Curator", "okapi,etcd"} {
		s := newSite(t, name)
		var last, token int64
		for range 2 {
			out := run("./invoices", s.scheme+"://"+s.address+s.prefix)
			t.Log(s.scheme, out)
			if _, err := fmt.Sscanf(out, "sending invoices with the fencing token %d", &token); err != nil || token <= last {
				t.Errorf("after the token %d, the program has printed %q", last, out)
			}
			last = token
		}
	}
}
