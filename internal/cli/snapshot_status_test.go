package cli

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestBackupStatus: the command says what a backup has, and fails if it cannot be read.
func TestBackupStatus(t *testing.T) {
	name := backupOf(t, &command.Put{Key: "foo", Value: []byte("bar")}, &command.Put{Key: "a", Value: []byte("b")})
	if out, errs := okapi("snapshot", "status", name); !strings.HasPrefix(out, "2 keys and 4 znodes with 0.0 kB of values; last change: revision 3\n") || errs != "" {
		t.Errorf("printed %q, %q", out, errs)
	}
	if out, errs := okapi("snapshot", "status", name, "-o", "jsonl"); out != `{"keys":2,"znodes":4,"bytes":4,"revision":3,"term":1,"index":3}`+"\n" || errs != "" {
		t.Errorf("printed %q, %q", out, errs)
	}
	if out, errs := okapi("snapshot", "status", t.TempDir()); out != "" || !strings.HasPrefix(errs, "okapi: ") {
		t.Errorf("an empty folder: %q, %q", out, errs)
	}
}

// TestBackupStatusAfterSetACL: operators choose a survivor by these numbers. The last change has an old revision.
func TestBackupStatusAfterSetACL(t *testing.T) {
	open := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	name := backupOf(t, &command.Create{Path: "/a", ACL: open, TTL: command.NoTTL}, &command.Create{Path: "/b", ACL: open, TTL: command.NoTTL},
		&command.SetACL{Path: "/a", ACL: open, Version: -1})
	if out, errs := okapi("snapshot", "status", name); !strings.Contains(out, "revision 3") || !strings.Contains(out, "term 1, index 4") {
		t.Errorf("printed %q, %q", out, errs)
	}
}
