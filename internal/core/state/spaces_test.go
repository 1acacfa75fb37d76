package state

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestImportersDoNotCompileSpaces looks for the machine code of mvcc.Space in a compiled package that uses a Machine.
// Each such copy costs the build more than a second.
func TestImportersDoNotCompileSpaces(t *testing.T) {
	effort.Slow(t)
	for pkg, want := range map[string]bool{".": true, "../../replica/apply": false} {
		name, err := exec.CommandContext(t.Context(), "go", "list", "-export", "-f={{.Export}}", pkg).Output()
		if err != nil {
			t.Fatalf("compile %s: %v", pkg, err)
		}
		object, err := os.ReadFile(strings.TrimSpace(string(name)))
		if err != nil {
			t.Fatal(err)
		}
		if got := bytes.Contains(object, []byte("mvcc.(*changeLog[go.shape.")); got != want {
			t.Errorf("package %s compiles mvcc.Space: %v, want %v. See spaces.go", pkg, got, want)
		}
	}
}
