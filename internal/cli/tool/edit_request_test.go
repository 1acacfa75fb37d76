package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// story is a command line and its result: the whole output, or its beginning followed by …, or the beginning of the
// error.
type story struct{ line, want string }

// tell runs command lines in turn. Blanks separate their words.
func tell(t *testing.T, endpoint string, lines []story) {
	t.Helper()
	for _, s := range lines {
		out, err := okapi(t, endpoint, strings.Split(s.line, " ")...)
		if text, fails := strings.CutPrefix(s.want, "error: "); fails {
			if err == nil || !strings.HasPrefix(err.Error(), text) {
				t.Errorf("okapi %s: %v, want %s", s.line, err, text)
			}
		} else if text, open := strings.CutSuffix(s.want, "…"); err != nil || !strings.HasPrefix(out, text) || !open && out != text {
			t.Errorf("okapi %s: %q, %v; want %q", s.line, out, err, s.want)
		}
	}
}

// TestWrites: values are written byte for byte, and are not overwritten by mistake.
func TestWrites(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	file := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(file, []byte("\x00\xff\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tell(t, endpoint, []story{
		{"put /app/config/port 8080", "created /app/config/port\n"},
		{"put /app/config/port 8081", "changed /app/config/port\n"},
		{"get /app/config/port", "8081"},
		{"put -q /app/config/port --file " + file, ""},
		{"get /app/config/port", "\x00\xff\n"},
		{"put /app/config/port -- -1", "changed /app/config/port\n"},
		{"put /app/config/port -1", "error: unknown shorthand flag: '1' in -1 (a value that begins with a dash stands behind --)"},
		{"put /app/config/port", "error: the value is missing"},
		{"put /app/config/port 1 2", "error: okapi put takes one name and one value, but got 1 more"},
		{"put /app/config/port 1 --if-tag 1.0", "error: /app/config/port has changed since it was read"},
		{"put key:foo bar", "created key:foo\n"},
		{"create key:foo bar", "error: key:foo exists already"},
		{"create /new/one", "error: the parent of /new/one does not exist: add -p to make it"},
		{"create -p /new/one", "created /new/one\n"},
		{"create --container /new/box", "created /new/box\n"},
		{"create --ttl 10m --container /new/box", "error: --container and --ttl are two kinds"},
		{"create --acl ip:fe80::/10:r,world:anyone:rda /new/seen", "created /new/seen\n"},
		{"put /new/seen x", "error: you may not change /new/seen"},
		{"put /new/seen --acl world:anyone:rw", "changed /new/seen\n"},
		{"put /new/seen x", "changed /new/seen\n"},
		{"put /new/seen --acl world:anyone:x", `error: ACL: "world:anyone:x": want scheme:id:permissions`},
		{"rm /new", "error: /new has children: remove them too: add -r"},
		{"rm /new/*", "error: /new/* does not exist: names have no wildcards here"},
		{"rm /new/one /new/none", "error: /new/none does not exist"},
		{"rm /new/one key:foo", "removed /new/one, key:foo\nto undo this: okapi restore /new/one key:foo --before …"},
		{"get key:foo", "error: "},
	})
	var out strings.Builder
	if err := (streams{in: strings.NewReader("from a pipe\n"), out: &out}).okapi(t.Context(), endpoint, "put", "/app/piped", "-", "-o", "jsonl"); err != nil || !strings.HasPrefix(out.String(), `{"revision":`) {
		t.Errorf("from a pipe: %q, %v", &out, err)
	}
	tell(t, endpoint, []story{{"get /app/piped", "from a pipe\n"}})
}

// editWith sets an editor that is a shell command. The file is $1.
func editWith(t *testing.T, line string) {
	t.Helper()
	script := filepath.Join(t.TempDir(), "editor")
	if err := os.WriteFile(script, []byte("#!/bin/sh\n"+line+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("VISUAL", script)
}

// TestEdit: a text is saved only if it was changed, and only over the value that the user has seen. Otherwise it stays
// in a file.
func TestEdit(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	left := func() (files []string) {
		files, _ = filepath.Glob(os.Getenv("TMPDIR") + "/okapi-edit-*/*")
		return files
	}
	endpoint := serveMember(t)
	tell(t, endpoint, []story{{"put /app/limits.yaml a: 1", "error: okapi put takes"}, {"put /app/limits.yaml a:1", "created /app/limits.yaml\n"}, {"put /app/b --file /bin/true", "created /app/b\n"}})
	editWith(t, `[ "${1##*/}" = limits.yaml ] && echo a:2 > "$1"`) // Editors add a line end.
	tell(t, endpoint, []story{{"edit /app/limits.yaml", "changed /app/limits.yaml\n"}, {"get /app/limits.yaml", "a:2"}, {"edit /app/b", "error: /app/b is no text"}})
	editWith(t, `echo >> "$1"`)
	tell(t, endpoint, []story{{"edit /app/limits.yaml", ""}, {"edit /app/new", ""}, {"get /app/new", "error: "}})
	editWith(t, `echo world:anyone:r > "$1"`)
	tell(t, endpoint, []story{{"edit --acl /app/b", "changed /app/b\n"}, {"put /app/b x", "error: you may not change"}, {"edit --acl key:a", "error: "}})
	editWith(t, "exit 3")
	tell(t, endpoint, []story{{"edit /app/limits.yaml", "error: nothing was changed: the editor has ended with exit status 3"}})
	if files := left(); files != nil {
		t.Errorf("the editor has left %q", files)
	}

	editWith(t, `echo mine > "$1"; printf %s "$1" > "$TMPDIR/saving"; while [ -e "$TMPDIR/saving" ]; do sleep 0.01; done`)
	var errs strings.Builder
	ended := make(chan error, 1)
	runBeside := func() {
		go func() {
			ended <- streams{out: new(strings.Builder), errs: &errs}.okapi(t.Context(), endpoint, "edit", "/app/limits.yaml")
		}()
	}
	runBeside()
	saving := filepath.Join(os.Getenv("TMPDIR"), "saving")
	waittest.Until(t, "the editor saves", func() bool { _, err := os.Stat(saving); return err == nil })
	tell(t, endpoint, []story{{"put /app/limits.yaml theirs", "changed /app/limits.yaml\n"}})
	if err := os.Remove(saving); err != nil {
		t.Fatal(err)
	}
	err := <-ended
	files := left()
	if len(files) != 1 || err == nil || !strings.Contains(err.Error(), "somebody else has changed /app/limits.yaml") || !strings.Contains(errs.String(), "-a:2\n") || !strings.Contains(errs.String(), "+theirs\n") {
		t.Fatalf("files %q, error %v, shown\n%s", files, err, &errs)
	}
	tell(t, endpoint, []story{{"get /app/limits.yaml", "theirs"}})
	_, command, _ := strings.Cut(err.Error(), "okapi put")
	command, _, _ = strings.Cut(command, "\n") // The printed command must work.
	tell(t, endpoint, []story{{"put" + command, "changed /app/limits.yaml\n"}, {"get /app/limits.yaml", "mine"}})
}

// TestEditKeepsText: if the text cannot be written, the error says which file has it.
func TestEditKeepsText(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	member := newScripted(t)
	refused := api.Problem{Error: "you may not change it", Code: "no-auth"}
	for _, c := range []struct {
		line, editor string
		answers      []any
		want         string // the beginning of the error
		says         string
		kept         string
	}{
		{"edit /a", "echo mine", []any{node("/a", api.Persistent, "old\n"), refused}, "you may not change it\nyour text is in ", "", "mine\n"},
		{"edit /a", "echo mine", []any{node("/a", api.Persistent, "old"), changed, missing}, "somebody else has changed /a meanwhile, so nothing was written. To write your text over theirs: okapi put /a --file FILE --endpoints=URL\nyour text is in ", "-old\n", "mine"},
		{"edit /a", "echo mine", []any{missing, changed, node("/a", api.Persistent, "theirs")}, "somebody else has changed /a meanwhile, so nothing was written. To write your text over theirs: okapi put /a --file FILE --if-tag t/a --endpoints=URL\n", "+theirs\n", "mine"},
		{"edit /a", "echo mine", []any{node("/a", api.Persistent, "old"), changed, node("/a", api.Persistent, "\xff")}, "somebody else has changed /a", "/a is no text", "mine"},
		{"edit /a", "echo mine", []any{node("/a", api.Persistent, "old"), changed, refused}, "you may not change it\nyour text is in ", "", "mine"},
		{"edit --acl /a", "true", []any{node("/a", api.Persistent, "old")}, "the ACL is empty, and then nobody could use the znode\nyour text is in ", "", ""},
		{"edit --acl /a", "echo world:anyone", []any{node("/a", api.Persistent, "old")}, `ACL: "world:anyone": want scheme:id:permissions`, "", "world:anyone\n"},
		{"edit --acl /a", "echo world:anyone:r; echo ip:::1:w", []any{node("/a", api.Persistent, "old"), changed, with(node("/a", api.Persistent, ""), func(it *api.Item) { it.ACL = it.ACL[:0] })},
			"somebody else has changed /a meanwhile, so nothing was written. To write your text over theirs: okapi put /a --acl world:anyone:r,ip:::1:w --if-tag t/a --endpoints=URL\n", "-world:anyone:cdrwa\n", "world:anyone:r\nip:::1:w\n"},
		{"edit --acl /a", "true", []any{missing}, "it does not exist", "", "none"},
		{"edit --acl key:a", "true", []any{key("a", "")}, "key:a is a key, which has no ACL", "", "none"},
	} {
		editWith(t, "{ "+c.editor+`; } > "$1"`)
		member.answers = c.answers
		var errs strings.Builder
		err := streams{out: new(strings.Builder), errs: &errs}.okapi(t.Context(), member.URL, strings.Fields(c.line)...)
		files, _ := filepath.Glob(os.Getenv("TMPDIR") + "/okapi-edit-*/*")
		kept, file := "none", ""
		if len(files) == 1 {
			text, err := os.ReadFile(files[0])
			if err != nil {
				t.Fatal(err)
			}
			kept, file = string(text), files[0]
			if err := os.RemoveAll(filepath.Dir(file)); err != nil {
				t.Fatal(err)
			}
		}
		got := strings.NewReplacer(member.URL, "URL", "--file "+file, "--file FILE").Replace(fmt.Sprint(err))
		if !strings.HasPrefix(got, c.want) || kept != c.kept || !strings.Contains(errs.String(), c.says) || (file != "") != strings.HasSuffix(got, "your text is in "+file) || len(member.answers) > 0 {
			t.Errorf("%s with %q: %s, want %s; it says %q, want %q; the file has %q, want %q", c.line, c.editor, got, c.want, &errs, c.says, kept, c.kept)
		}
	}
}
