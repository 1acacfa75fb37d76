package tool

import (
	"bytes"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestCopyBetweenClusters: data are copied between clusters with contexts. After an interruption, the same command
// continues.
func TestCopyBetweenClusters(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	prod, staging := serveMember(t), serveMember(t)
	putKeys(t, prod, "/zk/app/a=1", "/zk/app/b=2", "key:odd=3")
	putKeys(t, staging, "/zk/app/a=1", "/zk/app/c=3")
	for _, c := range []struct{ endpoint, line, want string }{
		{staging, "context set staging", ""},
		{prod, "cp /app -r staging:/app", "1 created\n"},
		{prod, "cp /app -r staging:/app", "nothing to do\n"},
		{prod, "cp -r /app staging:key:copy", "2 created\n"},
		{staging, "ls -r key:copy/", "a\nb\n"},
		{staging, "ls -r /app", "a\nb\nc\n"},
		{prod, "cp key:key:odd staging:key:odd", "1 created\n"},
		{prod, "cp /app/a staging:/app/c/", "1 created\n"},
		{prod, "cp -r /app staging:key:into/", "2 created\n"},
		{staging, "get /app/c/a", "1"},
		{staging, "ls -r key:into", "app/a\napp/b\n"},
		{prod, "cp /app/a staging:/app/c", "error: this will change 1 at /app/c, in the cluster staging: add --yes"},
		{prod, "cp /app/a test:/app/c", `error: there is no context "test": you have staging`},
		{prod, "cp -r staging:key:gone key:gone", "error: key:gone does not exist"},
		{prod, "cp staging:/gone /gone", "error: /gone does not exist"},
	} {
		words := strings.Fields(c.line)
		got, err := okapi(t, c.endpoint, words...)
		if words[0] == "context" {
			got = ""
		}
		if text, fails := strings.CutPrefix(c.want, "error: "); fails {
			if err == nil || !strings.HasPrefix(err.Error(), text) {
				t.Errorf("%s: %v, want %s", c.line, err, text)
			}
		} else if err != nil || got != c.want {
			t.Errorf("%s: %v\n%s, want\n%s", c.line, err, got, c.want)
		}
	}
}

// TestContextOverruled: a variable of the environment overrides the current context. The command that selects a context
// says so.
func TestContextOverruled(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	t.Setenv("OKAPI_ENDPOINTS", "http://a:1")
	if _, err := okapi(t, "http://b:1", "context", "set", "b"); err != nil {
		t.Fatal(err)
	}
	root, errs := contextCommand(), new(bytes.Buffer)
	root.SetErr(errs)
	root.SetArgs([]string{"use", "b"})
	if err := root.ExecuteContext(t.Context()); err != nil || !strings.Contains(errs.String(), "while OKAPI_ENDPOINTS is set") {
		t.Errorf("context use prints %q, %v", errs, err)
	}
}

// TestMirror: with --delete, a copy removes what is only at the destination, and prints how to undo it. It removes
// nothing if something may be missing at the source.
func TestMirror(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	prod, staging := serveMember(t), serveMember(t)
	if _, err := okapi(t, staging, "context", "set", "staging"); err != nil {
		t.Fatal(err)
	}
	if _, err := okapi(t, prod, "context", "set", "prod"); err != nil {
		t.Fatal(err)
	}
	if _, err := okapi(t, strings.TrimSuffix(prod, "s")+"./s", "context", "set", "alias"); err != nil {
		t.Fatal(err)
	}
	putKeys(t, prod, "/zk/app/a=1", "/zk/app/b/x=2", "conf/a=1", "conf/db/x=2", "/zk/secret/a/b=1")
	putKeys(t, staging, "/zk/app/a=old", "/zk/app/c/x=3", "/zk/other=1", "/zk/app/c=3")
	tell(t, prod, []story{
		{"cp --delete /app staging:/app", "error: --delete is for all that is below the names: add -r"},
		{"cp -r --delete /app staging:/app", "error: this will create 1, change 1 and remove 2 at /app, in the cluster staging: add --yes"},
		{"cp -r --delete /app staging:/app --dry-run", "CHANGE  NAME\nchange  /app/a\ncreate  /app/b/x\nremove  /app/c\nremove  /app/c/x\n"},
		{"cp -r --delete key:none/ staging:/app --yes", "error: there is nothing at key:none/, and --delete would remove everything"},
		{"cp -r --delete /none staging:/app --yes", "error: /none does not exist"},
		{"cp -r --delete /app /app/b --yes", "error: /app and /app/b have items in common"},
		{"cp -r --delete prod:/app/b /app --yes", "error: /app/b and /app have items in common"},
		{"cp -r --delete alias:/app/b /app --yes", "error: both contexts seem to have the same /app/b"},
		{"cp -r --delete key:conf staging:/conf", "2 created\n"},
		{"cp -r --delete key:conf staging:/conf", "nothing to do\n"},
		{"rm key:conf/db/x", "removed key:conf/db/x\n…"},
		{"cp -r --delete key:conf staging:/conf --yes", "1 removed\n"},
		{"cp -r --delete key:conf staging:/conf --yes", "nothing to do\n"},
		{"cp -r --delete /app /copy", "2 created\n"},
		{"put /copy/more 1", "created /copy/more\n"},
		{"cp -r --delete /app /copy --yes", "1 removed\n"},
		{"diff /app /copy", ""},
	})
	var out, errs strings.Builder
	if err := (streams{out: &out, errs: &errs}).okapi(t.Context(), prod, "cp", "-r", "--delete", "/app", "staging:/app", "--yes"); err != nil || out.String() != "1 created, 1 changed, 2 removed\n" {
		t.Fatalf("%v: %s", err, out.String())
	}
	tell(t, prod, []story{{"diff /app staging:/app", ""}})
	_, undo, _ := strings.Cut(errs.String(), "to undo this: okapi ")
	if !strings.HasSuffix(undo, " --context staging\n") {
		t.Fatalf("the undo line is missing in %q", errs.String())
	}
	line, _, _ := strings.Cut(undo, " --context")
	tell(t, staging, []story{
		{line + " --yes", "restored /app: …"},
		{"get /app/a", "old"}, {"get /app/c", "3"}, {"get /app/c/x", "3"}, {"ls /app", "a\nc\n"}, {"ls /", "app\nconf\nother\nzookeeper\n"},
	})
	tell(t, prod, []story{
		{"put /secret --acl world:anyone:cda", "changed /secret\n"},
	})
	if _, err := okapi(t, prod, "cp", "-r", "--delete", "/secret", "staging:/app", "--yes"); err == nil {
		t.Error("a source that cannot be read is mirrored")
	}
}

// TestMirrorOfPart: an answer that is cut off, or that lacks what the user may not read, removes nothing.
func TestMirrorOfPart(t *testing.T) {
	member := newScripted(t)
	top, closed := node("/app", api.Persistent, ""), with(node("/app/closed", api.Persistent, ""), func(it *api.Item) { it.Denied = true })
	for _, source := range []lines{{top, noLeader}, {top, closed}, {}} {
		got := member.run(t, "cp -r --delete /app /copy --yes", []any{source, lines{node("/copy", api.Persistent, ""), node("/copy/a", api.Persistent, "")}})
		if !strings.Contains(got, "(status ") || strings.Contains(got, "POST") {
			t.Errorf("the source is %v:\n%s", source, got)
		}
	}
}

// The advice to copy and then remove would remove the only copy.
func TestMoveIntoItsOwnParent(t *testing.T) {
	member := serveMember(t)
	putKeys(t, member, "/zk/app/db/x=1")
	tell(t, member, []story{{"mv /app/db /app --yes", "error: nothing was changed: /app/db is there already"}})
	tell(t, member, []story{{"mv key:p/ key:p --before 2 --yes", "error: nothing was changed: key:p/ is there already"}})
}
