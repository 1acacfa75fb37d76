package harness

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// BuildBroken builds the server with a planted defect: in one file of the project, the text before is replaced by
// after. The source files are not changed.
func BuildBroken(t testing.TB, file, before, after string) (program string) {
	t.Helper()
	root, err := ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	source, changed, list := filepath.Join(root, file), filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(text), before) != 1 {
		t.Fatalf("%s does not have %q once: plant the defect anew", source, before)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{source: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{changed: strings.Replace(string(text), before, after, 1), list: string(overlay)} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	program, err = BuildOkapi(root, filepath.Join(dir, "okapi"), "-overlay", list)
	if err != nil {
		t.Fatal(err)
	}
	return program
}
