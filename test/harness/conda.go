package harness

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// RequireCondaProgram returns the file of a program from dev/conda-program. Without it, it skips or fails the test, as
// RequireClients does.
func RequireCondaProgram(t testing.TB, pkg, version, program string) string {
	t.Helper()
	root, err := ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	var problem strings.Builder
	cmd := exec.CommandContext(t.Context(), filepath.Join(root, "dev", "conda-program"), pkg, version, program)
	cmd.Stderr = &problem
	file, err := cmd.Output()
	if err != nil {
		skipFor(t, EnvRequireClients, fmt.Sprintf("no %s %s: %v: %s", pkg, version, err, &problem))
	}
	return strings.TrimSpace(string(file))
}
