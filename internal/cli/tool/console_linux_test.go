package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
)

// TestConsoleFileForBrowser: the key is in a file that only the user can read, and that is gone when the command ends.
func TestConsoleFileForBrowser(t *testing.T) {
	endpoint, temporary := serveMember(t), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("DISPLAY", ":0")
	t.Setenv("PATH", t.TempDir()) // No real browser is started.
	person, program := terminaltest.Open(t)
	c := startConsole(t.Context(), t, program, person, []string{endpoint})
	c.get(t, "/console/") // It answers after it has written the file.
	files, _ := filepath.Glob(temporary + "/*")
	if len(files) != 1 {
		t.Fatalf("the temporary files are %v, want one", files)
	}
	text, _ := os.ReadFile(files[0])
	if stat, err := os.Stat(files[0]); err != nil || stat.Mode().Perm() != 0o600 || !strings.Contains(string(text), c.base+"/console/#key="+c.key) {
		t.Errorf("the file is %v (%v), and has %s", stat, err, text)
	}
	err := c.stop()
	if left, _ := filepath.Glob(temporary + "/*"); err != nil || len(left) > 0 {
		t.Errorf("it ends with %v, and leaves %v", err, left)
	}
}
