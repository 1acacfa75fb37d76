package tool

import (
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

// TestImport copies data between clusters with both formats of exports, to znodes and to keys. Exporting them there
// gives the same text.
func TestImport(t *testing.T) {
	t.Parallel()
	from, to, dir := serveMember(t), serveMember(t), t.TempDir()
	putKeys(t, from, "/zk/app/config=<v1>", "/zk/app/a", "/zk/app/a-b", "/zk/app/a/b=\xff\x00", "/zk/app/c/d/e=", "dir/x", "dir/x/y=", "dir/z", "other")
	run := func(endpoint, line string) string {
		t.Helper()
		out, err := okapi(t, endpoint, strings.Fields(line)...)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return out
	}
	const nothing = "nothing to do\n"
	for _, c := range []struct{ name, first, second, created, keys string }{
		{"/app", "/lines", "/files/", "5 created\n", "a\na-b\na/b\nc/d/e\nconfig\n"},
		{"key:dir/", "/keys/", "/keys.jsonl", "3 created\n", "x\nx/y\nz\n"},
	} {
		run(from, "export -r "+c.name+" --to "+dir+c.first)
		run(from, "export -r "+c.name+" --to "+dir+c.second)
		for _, step := range []struct{ line, want string }{
			{"import --dry-run " + dir + c.first, ""},
			{"import --delete " + dir + c.first, c.created},
			{"export -r " + c.name, run(from, "export -r "+c.name)},
			{"import --delete " + dir + c.second, nothing},
			{"import " + dir + c.second + " --to key:else" + c.name[:1] + "/", c.created},
			{"ls -r key:else" + c.name[:1] + "/", c.keys},
			{"import " + dir + c.first + " --to /new/" + c.name[:1], c.created},
			{"import --delete " + dir + c.second + " --to /new/" + c.name[:1], nothing},
		} {
			if got := run(to, step.line); got != step.want && !strings.Contains(step.line, "--dry-run") {
				t.Errorf("%s prints\n%s, want\n%s", step.line, got, step.want)
			}
		}
	}
}

// TestImportOverData: existing items are changed or removed only with the right flags.
func TestImportOverData(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()
	putKeys(t, endpoint, "/zk/app/same=1", "/zk/app/other=old", "/zk/app/more/x=1", "/zk/b=1")
	for name, text := range map[string]string{"same": "1", "other": "new", "added/deep": "2", ".git/config": "no item"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ line, want string }{
		{"import", "error: okapi import takes one file or directory, but got 0"},
		{"import /dev/null", "error: there is nothing to bring"},
		{"import " + dir, "error: " + dir + " does not say where it is from: say with --to where it goes"},
		{"import " + dir + " --to /app", "error: this will create 1 and change 1 at /app, in the cluster at "},
		{"import " + dir + " --to /app --delete --dry-run", "CHANGE  NAME\ncreate  /app/added/deep\nremove  /app/more/x\nchange  /app/other\n"},
		{"import " + dir + " --to /app --keep-existing", "1 created\n"},
		{"get /app/other", "old"},
		{"import " + dir + " --to /app --yes", "1 changed\n"},
		{"get /app/other", "new"},
		{"import " + dir + " --to /app --yes --delete", "1 removed\n"},
		{"import " + dir + " --to /app --yes --delete", "nothing to do\n"},
		// An implicit parent would be deleted with its last child. This one comes from a folder of files, and stays.
		{"find /app/added --kind implicit", ""},
		{"import " + dir + " --to key:a", "3 created\n"},
		{"import " + dir + " --to key:a/ --delete", "nothing to do\n"},
		{"import " + dir + " --to key:", "3 created\n"},
		{"ls -r key:", "a/added/deep\na/other\na/same\nadded/deep\nother\nsame\n"},
		{"export -r /app --to " + dir + ".jsonl", "exported 5 to " + dir + ".jsonl\n"},
		{"import " + dir + ".jsonl --to key: --delete --yes", "1 created, 3 removed\n"}, // added is a znode now.
		{"ls / -r", "app\napp/added\napp/added/deep\napp/other\napp/same\nb\nzookeeper\nzookeeper/config\nzookeeper/quota\n"},
		{"export -r key:added --to " + dir + ".keys", "exported 2 to " + dir + ".keys\n"},
		{"import --delete " + dir + ".keys --to /k", "2 created\n"},
		{"import --delete " + dir + ".keys --to /k", "nothing to do\n"},
	} {
		got, err := okapi(t, endpoint, strings.Fields(c.line)...)
		if text, fails := strings.CutPrefix(c.want, "error: "); fails {
			if err == nil || !strings.HasPrefix(err.Error(), text) {
				t.Errorf("%s: %v, want %s", c.line, err, text)
			}
		} else if err != nil || got != c.want {
			t.Errorf("%s: %v\n%s, want\n%s", c.line, err, got, c.want)
		}
	}
}

// TestImportOfOtherFolders: any folder of files can be imported, with links in it and compressed. What is no value, or
// is incomplete, is refused with its name.
func TestImportOfOtherFolders(t *testing.T) {
	member, dir := newScripted(t), t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var packed strings.Builder
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(`{"name":"/a","kind":"persistent","value":"x"}`)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	write("linked/target/x", "1")
	write("linked/a%2Fb%41c", "2")
	write("linked/%value", "3")
	write("linked/.git/config", "no item")
	write("percent/a%zz", "")
	write("short/a%2", "")
	write("open/%unfinished", "")
	write("notes/%notes.jsonl", "{")
	write("large/a", "")
	write("odd/a/%value/b", "")
	write("a.jsonl.gz", packed.String())
	write("half.jsonl.gz", packed.String()[:len(packed.String())-8])
	write("bad.jsonl.gz", "\x1f\x8b is no gzip")
	if err := errors.Join(os.Symlink("target", dir+"/linked/link"), os.Truncate(dir+"/large/a", transfer.ValueBytesMax+1), os.Symlink("nowhere", dir+"/percent/%41")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, want string }{
		{"linked --to /top", "create  /top\ncreate  /top/a/bAc\ncreate  /top/link/x\ncreate  /top/target/x\n"},
		{"linked --to key:top", "create  key:top\ncreate  key:top/a/bAc\ncreate  key:top/link/x\ncreate  key:top/target/x\n"},
		{"a.jsonl.gz", "create  /a\n"},
		{"half.jsonl.gz", "create  /a\nDIR/half.jsonl.gz, line 1: the file ends in the middle of an item: it is incomplete\n"},
		{"bad.jsonl.gz", "unpack DIR/bad.jsonl.gz: "},
		{"none", "stat DIR/none: no such file"},
		{"percent --to /top", "DIR/percent: a%zz: write %25 for a percent sign in a name\n"},
		{"short --to /top", "DIR/short: a%2: write %25 for a percent sign in a name\n"},
		{"open --to /top", "DIR/open is incomplete: an export to it was interrupted, or goes on\n"},
		{"notes --to /top", "DIR/notes/%notes.jsonl, line 1: the file ends in the middle of an item"},
		{"large --to /top", "DIR/large/a is larger than any value may be\n"},
		{"odd --to /top", "DIR/odd/a/%value is no file\n"},
		{"linked --to top", "top: write /top for a znode"},
	} {
		var out strings.Builder
		member.answers = []any{lines{}, missing, missing}
		err := streams{out: &out}.okapi(t.Context(), member.URL, append([]string{"import", "--dry-run"}, strings.Fields(dir+"/"+c.line)...)...)
		got := strings.TrimPrefix(out.String(), "CHANGE  NAME\n")
		if err != nil {
			got += err.Error() + "\n"
		}
		if got = strings.ReplaceAll(got, dir, "DIR"); !strings.HasPrefix(got, c.want) || strings.HasSuffix(c.want, "\n") && got != c.want {
			t.Errorf("import %s: %s, want %s", c.line, got, c.want)
		}
	}
}

// TestKeepOrDelete: an import that leaves what is there cannot remove some of it.
func TestKeepOrDelete(t *testing.T) {
	member := newScripted(t)
	if got := member.run(t, "import . --keep-existing --delete --yes", nil); !strings.Contains(got, "choose one") {
		t.Error(got)
	}
}

// TestDeleteNeedsWholeExport: an export that was cut off, or that never had everything, does not make --delete remove
// what it lacks.
func TestDeleteNeedsWholeExport(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()
	putKeys(t, endpoint, "app/a", "app/b", "/zk/n/a", "/zk/n/b")
	file := filepath.Join(dir, "x")
	export := func(args ...string) string {
		t.Helper()
		text, err := okapi(t, endpoint, append([]string{"export"}, args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	whole := export("key:app/", "-r")
	lines := strings.SplitAfter(whole, "\n")
	array := export("key:app/", "-r", "-o", "json")
	for what, text := range map[string]string{
		"the end is missing": strings.Join(lines[:2], ""), "only the directory": lines[0], "one znode of several": export("/n"), "one key": export("key:app/a"),
		"a list without the end": strings.Replace(array, `"last": true`, `"last": false`, 1),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := okapi(t, endpoint, "import", file, "--delete", "--yes"); err == nil || !strings.Contains(err.Error(), "it may be incomplete, and --delete would remove what it lacks") {
			t.Errorf("%s: %v", what, err)
		}
	}
	export("/n", "--to", dir+"/n/")
	if _, err := okapi(t, endpoint, "import", dir+"/n", "--delete", "--yes"); err == nil || !strings.Contains(err.Error(), "it may be incomplete") {
		t.Errorf("a folder with one znode of several: %v", err)
	}
	if got := export("key:app/", "-r"); got != whole {
		t.Errorf("the keys are now\n%s", got)
	}
	for _, text := range []string{lines[0] + lines[2], array} { // The first one lacks app/a, and was exported without it.
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := okapi(t, endpoint, "import", file, "--delete", "--yes"); err != nil {
			t.Error(err)
		}
	}
	if got := export("key:app/", "-r"); got != whole {
		t.Errorf("after both imports, the keys are\n%s", got)
	}
}

// No shell expands a quoted ~.
func TestImportFromHome(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	endpoint := serveMember(t)
	putKeys(t, endpoint, "/zk/a=1")
	for _, line := range []string{"export -r /a --to " + os.Getenv("HOME") + "/a.jsonl", "import ~/a.jsonl --to /b", "get /b"} {
		if out, err := okapi(t, endpoint, strings.Fields(line)...); err != nil {
			t.Fatalf("%s: %s%v", line, out, err)
		}
	}
}
