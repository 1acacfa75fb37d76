package tool

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
)

// TestForget: no command finds a forgotten value, neither in memory nor on the disk. The present value stays.
func TestForget(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	endpoint := serveMember(t, "data-dir="+dir, "name=n1")
	tell(t, endpoint, []story{
		{"put key:a SECRET", "created key:a\n"}, {"put key:a new", "changed key:a\n"}, // revisions 2 and 3
		{"put /b SECRET", "created /b\n"}, {"rm /b", "removed /b\n…"},
		{"forget key:a", "error: this will forget the earlier values of key:a for good, in the cluster at "},
		{"forget key:/zk/b --yes", "error: nothing was forgotten: this key is a znode"},
		{"forget key:typo --dry-run", "The history in memory has no earlier value at key:typo: check the name.…"},
	})
	said, err := okapi(t, endpoint, "forget", "key:a", "--dry-run")
	for _, want := range []string{"ALL keys lose their history up to 2", "There is a value at key:a now", "Existing backups", "would forget"} {
		if err != nil || !strings.Contains(said, want) {
			t.Errorf("a dry run does not say %q: %v\n%s", want, err, said)
		}
	}
	tell(t, endpoint, []story{
		{"get key:a --rev 2", "SECRET"}, {"get /b --rev 4", "SECRET"},
		{"forget key:a --yes --timeout 2m", "forgot the earlier values of key:a\nn1 has removed its old files\n"},
		{"get key:a --rev 2", "error: the history of key:a goes back to "}, {"get key:a", "new"}, {"get /b --rev 4", "SECRET"},
		{"forget -r / --yes --timeout 2m", "forgot the earlier values of / and all below it\nn1 has removed its old files\n"},
		{"get /b --rev 4", "error: the history of /b goes back to "},
		{"restore /b --rev 4 --yes", "error: the history of /b goes back to "},
	})
	for _, name := range []string{"key:", "/"} {
		if log, err := okapi(t, endpoint, "log", "-r", name, "--values", "--since", "1h"); err != nil || strings.Contains(log, "SECRET") {
			t.Errorf("the log of %s: %v\n%s", name, err, log)
		}
	}
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		if bytes.Contains(content, []byte("SECRET")) {
			t.Errorf("%s has the value", name)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// TestErasedLines: forget waits for members that are behind or busy, and not for those that are down.
func TestErasedLines(t *testing.T) {
	for _, c := range []struct {
		status *api.MemberStatus
		want   string
		busy   bool
	}{
		{&api.MemberStatus{Applied: 7}, "n1 has removed", false},
		{&api.MemberStatus{Applied: 6}, "n1 has not removed", true},
		{&api.MemberStatus{Applied: 7, Disk: api.DiskStatus{Forgets: true}}, "n1 has not removed", true},
		{&api.MemberStatus{Applied: 7, Disk: api.DiskStatus{Former: []string{"okapi.former"}}}, "n1 may still have", false},
		{nil, "n1 does not answer", false},
	} {
		lines, busy := erasedLines([]health.Member{{Member: api.Member{Name: "n1"}, Status: c.status}}, 7)
		if !strings.HasPrefix(lines, c.want) || busy != c.busy {
			t.Errorf("%+v: %q, busy: %v; want %q, %v", c.status, lines, busy, c.want, c.busy)
		}
	}
}
