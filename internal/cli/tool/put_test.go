package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPutIsAuditedOnce: a put that works is one line of the audit log, and no failure.
func TestPutIsAuditedOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, file := newTrio(t), filepath.Join(t.TempDir(), "audit.log")
		c.shows(0)
		c.stops[0]()
		c.flags[0]["audit-log"] = file
		c.start(0)
		c.shows(0)
		for _, want := range []string{"created /a/b", "changed /a/b", "created key:k", "changed key:k"} {
			_, name, _ := strings.Cut(want, " ")
			if status, out := call(t, "put", name, "1", "--endpoints="+c.clients[0]); status != 0 || out != want+"\n" {
				t.Fatalf("put ends with %d and prints %q, want %q", status, out, want)
			}
		}
		c.stops[0]()
		lines, err := os.ReadFile(file)
		if err != nil || strings.Count(string(lines), "\n") != 4 || strings.Contains(string(lines), "failure") {
			t.Errorf("the audit log has (%v):\n%s", err, lines)
		}
	})
}
