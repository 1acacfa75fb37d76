package robustness

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestCorruptMemory flips bits in the memory of a single server. No unreadable backup replaces a good one, the status
// says so, a restart gives the right data, and the automatic backups have all writes.
func TestCorruptMemory(t *testing.T) {
	automatic, files := t.TempDir(), t.TempDir()
	cluster := harness.NewCluster(t, tools, 1, "--log-level", "info", "--backup-to", automatic)
	cluster.Start()
	m := cluster.Members[0]
	ask := func(args ...string) harness.Answer {
		return tools.RunOkapi(t, append(args, "--endpoints", "http://"+m.Client)...)
	}
	must := func(args ...string) string {
		t.Helper()
		answer := ask(args...)
		if answer.Failed() {
			t.Fatalf("okapi %v: %v", args, answer)
		}
		return answer.Out
	}
	awaitBackup := func(key, value string) {
		t.Helper()
		waittest.Eventually(t, "the backups have "+key, func() string {
			if answer := tools.RunOkapi(t, "get", key, "--from", automatic); answer.Out != value {
				return answer.String()
			}
			return ""
		})
	}
	const replaced, kept = "a value that is replaced later", "a value that stays as it is"
	must("put", "key:replaced", replaced)
	must("put", "key:kept", kept)
	must("snapshot", "save", files, "--keep", "1")
	awaitBackup("key:kept", kept)

	m.CorruptMemory(replaced)
	m.CorruptMemory(kept)
	must("put", "key:replaced", "new")
	waittest.Until(t, "the backups have a wrong digest", func() bool {
		return strings.Contains(tools.RunOkapi(t, "snapshot", "status", automatic).Messages, "the digests differ")
	})
	if answer := ask("snapshot", "save", files, "--keep", "1"); !answer.Failed() || !strings.Contains(answer.Messages, "are corrupt") {
		t.Errorf("a backup of corrupt data: %v", answer)
	}
	if answer := ask("status"); !strings.Contains(answer.Out, "are corrupt") {
		t.Errorf("the status: %v", answer)
	}
	if file, err := dialFrom(t, m).Snapshot(t.Context()); err == nil {
		if _, err := io.Copy(io.Discard, file); err == nil {
			t.Error("a member with corrupt data sends a snapshot in etcd's format")
		}
		file.Close()
	}
	restored := t.TempDir()
	answer := tools.RunOkapi(t, "snapshot", "restore", automatic, "--skip-hash-check", "--data-dir", restored)
	if !strings.Contains(answer.Out, "may be wrong") {
		t.Errorf("a restore without digests: %v", answer)
	}
	if answer := tools.RunOkapi(t, "get", "key:replaced", "--from", restored); answer.Out != "new" {
		t.Errorf("after a restore without digests: %v", answer)
	}
	m.Terminate()
	m.Start()
	m.WaitReady()
	if got := must("get", "key:kept"); got != kept {
		t.Errorf("the server has %q, want %q", got, kept)
	}
	awaitBackup("key:replaced", "new")
	left, _ := filepath.Glob(files + "/*")
	if len(left) != 1 || tools.RunOkapi(t, "get", "key:kept", "--from", left[0]).Out != kept {
		t.Errorf("the backup files are %v, want the good one", left)
	}
	cluster.Terminate()
}
