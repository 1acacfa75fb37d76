package embed_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A module that adds embed builds and runs, although it has asked for an older client of etcd.
func TestAddToModule(t *testing.T) {
	for _, version := range []string{"v3.5.35", "v3.6.5"} {
		t.Run(version, func(t *testing.T) {
			dir := t.TempDir()
			sources, err := filepath.Abs("../..")
			if err := errors.Join(err, os.CopyFS(dir, os.DirFS("testdata"))); err != nil {
				t.Fatal(err)
			}
			run := func(args ...string) string {
				t.Helper()
				out, err := exec.CommandContext(t.Context(), "go", append([]string{"-C", dir}, args...)...).CombinedOutput()
				if err != nil {
					t.Fatalf("go %s: %v\n%s", args, err, out)
				}
				return string(out)
			}
			run("mod", "init", "example.com/program")
			run("get", "go.etcd.io/etcd/client/v3@"+version)
			run("mod", "edit", "-require=github.com/okapi-kv/okapi@v0.0.0", "-replace=github.com/okapi-kv/okapi="+sources)
			run("mod", "tidy")
			run("run", ".")
		})
	}
}
