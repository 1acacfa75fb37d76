package etcdapi

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var withEtcd = flag.Bool("embed.etcd", false, "run TestWithEtcd, which has to build etcd's server")

// TestWithEtcd changes the import path in program_test.go to etcd's, and runs its tests.
func TestWithEtcd(t *testing.T) {
	if !*withEtcd {
		t.Skip("it builds etcd's server: use -embed.etcd")
	}
	const ours, theirs = `"github.com/okapi-kv/okapi/embed/etcd/embed"`, `"go.etcd.io/etcd/server/v3/embed"`
	name, err := filepath.Abs("program_test.go")
	must(t, err)
	source, err := os.ReadFile(name)
	must(t, err)
	if n := bytes.Count(source, []byte(ours)); n != 1 {
		t.Fatalf("%s has %s %d times, want once", name, ours, n)
	}
	changed, overlay := filepath.Join(t.TempDir(), "program_test.go"), filepath.Join(t.TempDir(), "overlay.json")
	must(t, os.WriteFile(changed, bytes.Replace(source, []byte(ours), []byte(theirs), 1), 0o600))
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{name: changed}})
	must(t, err)
	must(t, os.WriteFile(overlay, replace, 0o600))

	out, err := exec.Command("go", "test", "-overlay", overlay, "-count=1", "-v", "-run", "^TestProgram", ".").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("package: go.etcd.io/etcd/server/v3/embed")) {
		t.Fatalf("with etcd: %v\n%s", err, out)
	}
	t.Logf("%d tests pass with etcd's package", bytes.Count(out, []byte("--- PASS")))
}
