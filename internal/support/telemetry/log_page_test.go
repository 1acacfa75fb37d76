package telemetry

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

// TestEveryMessageInThePageIsLogged: the page for operators quotes lines of the log exactly.
func TestEveryMessageInThePageIsLogged(t *testing.T) {
	table := pagetest.Named(t, "../../../docs/operating/monitoring.md", "log-messages")
	var sources strings.Builder
	err := fs.WalkDir(os.DirFS("../.."), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile("../../" + name)
		sources.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	messages := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(table, -1)
	if len(messages) < 10 {
		t.Fatalf("the page has %d messages", len(messages))
	}
	for _, m := range messages {
		if begin, _, _ := strings.Cut(m[1], "…"); !strings.Contains(sources.String(), `"`+begin) {
			t.Errorf("nothing logs %q", m[1])
		}
	}
}
