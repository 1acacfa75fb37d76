package tool

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestExport writes keys and znodes of a member as lines and as files.
func TestExport(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()
	putKeys(t, endpoint, "/zk/app/config=<v1>", "/zk/app/a", "/zk/app/a/b=\xff\x00", "dir/x", "dir/x/y=", "other")
	open := `"acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}]}` + "\n"
	parent := func(n int) string { return strings.Replace(open, "]}", fmt.Sprintf(`],"sequence":%d}`, n), 1) }
	want := `{"name":"/app","kind":"implicit","value":"",` + parent(2) + `{"name":"/app/a","kind":"persistent","value":"/zk/app/a",` + parent(1) +
		`{"name":"/app/a/b","kind":"persistent","value":null,"value_base64":"/wA=",` + open + `{"name":"/app/config","kind":"persistent","value":"<v1>",` + strings.Replace(open, "}\n", `,"last":true}`+"\n", 1)
	for _, c := range []struct{ line, want string }{
		{"export /app -r", want},
		{"export key:dir/ -r", `{"name":"key:dir/","kind":"folder"}` + "\n" + `{"name":"key:dir/x","kind":"key","value":"dir/x"}` + "\n" + `{"name":"key:dir/x/y","kind":"key","value":"","last":true}` + "\n"},
		{"export key:none/ -r", `{"name":"key:none/","kind":"folder","last":true}` + "\n"},
		{"export key:other", `{"name":"key:other","kind":"key","value":"other"}` + "\n"},
		{"export /app -r --to " + dir + "/lines", "exported 4 to " + dir + "/lines\n"},
		{"export /app -r --to " + dir + "/app/", "exported 4 to " + dir + "/app/\n"},
		{"export key:dir/ -r --to " + dir + "/keys/", "exported 2 to " + dir + "/keys/\n"},
	} {
		if got, err := okapi(t, endpoint, strings.Fields(c.line)...); err != nil || got != c.want {
			t.Errorf("%s: %v\n%s, want\n%s", c.line, err, got, c.want)
		}
	}
	for file, want := range map[string]string{
		"lines": want, "app/config": "<v1>", "app/a/%value": "/zk/app/a", "app/a/b": "\xff\x00", "keys/x/%value": "dir/x", "keys/x/y": "",
	} {
		if got, err := os.ReadFile(filepath.Join(dir, file)); err != nil || string(got) != want {
			t.Errorf("%s is %q, want %q (%v)", file, got, want, err)
		}
	}
	if _, err := okapi(t, endpoint, "export", "/app", "--to", dir+"/app"); err == nil || !strings.Contains(err.Error(), "has more than this export") {
		t.Errorf("an export into another one: %v", err)
	}
}

// TestExportWithHiddenPasswords: an import leaves out items whose access lists lack the hash of a password. So an
// export says that it cannot bring them back, and to whom it would show all.
func TestExportWithHiddenPasswords(t *testing.T) {
	t.Parallel()
	var errs strings.Builder
	x := exportRun{deep: true, session: &session{errs: &errs}, progress: newProgress(io.Discard, "exported")}
	write := x.only(func(*api.Item) error { return nil })
	for path, id := range map[string]string{"/a": "ann:x", "/b": "ann:XNTEVCqZlcLqKYyDFPwNlBZxDlQ="} {
		if err := write(&api.Item{Name: api.Name{Path: path}, Kind: api.Persistent, ACL: []api.ACL{{Scheme: "digest", ID: id}}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := x.tell(api.Name{Path: "/"}); err != nil || !strings.HasPrefix(errs.String(), "warning: 1 item with an ACL whose passwords you may not see") || !strings.Contains(errs.String(), "--zookeeper-user") {
		t.Errorf("%v, %q", err, errs.String())
	}
}
