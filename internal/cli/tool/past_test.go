package tool

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPastThatTheMemberHasForgotten: a compaction frees the memory, and the disk still has the values, the log and the
// differences. What was promised after a removal is kept.
func TestPastThatTheMemberHasForgotten(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t, "snapshot-bytes=1MiB")
	tell(t, endpoint, []story{
		{"put key:app/a one", "created key:app/a\n"}, {"put key:app/a two", "changed key:app/a\n"}, {"put key:app/b three", "created key:app/b\n"},
	})
	removed, err := okapi(t, endpoint, "rm", "-r", "key:app", "--yes")
	if err != nil {
		t.Fatal(err)
	}
	large := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(large, bytes.Repeat([]byte("x"), 700<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range 5 { // Meanwhile the member writes snapshots, and drops the log before them.
		tell(t, endpoint, []story{{fmt.Sprintf("create key:large%d --file %s", i, large), fmt.Sprintf("created key:large%d\n", i)}})
	}
	tell(t, endpoint, []story{
		{"compact 9 --yes", "forgot the history of keys before revision 9\n"},
		{"get key:app/a --rev 2", "one"}, {"get key:app/a --rev 3", "two"}, {"get key:app/a", "error: "},
		{"ls key:app --rev 4", "a\nb\n"},
		{"get key:app/a --rev 100", "error: "},
	})
	if names, _ := okapi(t, endpoint, "diff", "-r", "key:app", "--from", "4", "--names"); names != "D\tkey:app/a\nD\tkey:app/b\n" { // It exits with 1, since something differs.
		t.Errorf("what differs is %q", names)
	}
	log, err := okapi(t, endpoint, "log", "-r", "key:app", "--limit", "0")
	if err != nil || strings.Count(log, "created key:app/a") != 1 || strings.Count(log, "set key:app/a") != 1 || !strings.Contains(log, "removed 2 items") {
		t.Errorf("the log is %q, %v", log, err)
	}
	if log, err := okapi(t, endpoint, "log", "key:app/b", "--limit", "1"); err != nil || strings.Count(log, "key:app/b") != 1 {
		t.Errorf("the log of one command is %q, %v", log, err)
	}
	for _, line := range []string{"tree key:app", "find key:app --name b", "grep three key:app", "du key:app -a", "export key:app -r"} {
		if out, err := okapi(t, endpoint, append(strings.Fields(line), "--rev", "4")...); err != nil || !strings.Contains(out, "b") {
			t.Errorf("%s says %q, %v", line, out, err)
		}
	}
	if out, err := okapi(t, endpoint, append(strings.Fields(undo(t, removed)), "--yes")...); err != nil || out != "restored key:app: 2 created\n" {
		t.Errorf("the undo says %q, %v", out, err)
	}
	tell(t, endpoint, []story{{"get key:app/a", "two"}, {"get key:app/b", "three"}})
}

// TestPastAfterRestart: what the disk keeps stays through a restart, and goes with --history=0.
func TestPastAfterRestart(t *testing.T) {
	t.Parallel()
	dir := "data-dir=" + t.TempDir()
	t.Run("first", func(t *testing.T) {
		endpoint := serveMember(t, dir, "snapshot-bytes=1MiB")
		tell(t, endpoint, []story{{"put key:a one", "created key:a\n"}, {"put key:a two", "changed key:a\n"}, {"put key:b x", "created key:b\n"}, {"compact 4 --yes", "forgot the history of keys before revision 4\n"}})
	})
	t.Run("again", func(t *testing.T) {
		tell(t, serveMember(t, dir), []story{{"get key:a --rev 2", "one"}})
	})
	t.Run("without", func(t *testing.T) {
		endpoint := serveMember(t, dir, "history=0")
		tell(t, endpoint, []story{{"get key:a --rev 2", "error: the history of key:a goes back to "}})
		var out, errs bytes.Buffer
		err := streams{out: &out, errs: &errs}.okapi(t.Context(), endpoint, "log", "key:a")
		if err != nil || !strings.Contains(out.String(), "set key:a") || !strings.Contains(errs.String(), "the history of key:a goes back to ") {
			t.Errorf("the log is %q, and its end %q, %v", &out, &errs, err)
		}
	})
}
