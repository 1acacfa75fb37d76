package tool

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// exitStatus returns the exit status of a command.
func exitStatus(err error) int {
	own := exitError{status: 1}
	if err == nil {
		return 0
	}
	errors.As(err, &own)
	return own.status
}

// TestDiffBetween compares places in two clusters, and znodes with keys.
func TestDiffBetween(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	prod, staging := serveMember(t), serveMember(t)
	if _, err := okapi(t, staging, "context", "set", "staging"); err != nil {
		t.Fatal(err)
	}
	putKeys(t, prod, "/zk/app/a=1", "/zk/app/b=1\n2\n", "/zk/app/b-c=1", "/zk/app/b/x=1", "/zk/app/same/deep=1", "/zk/top=1", "copy/a=1", "copy/b=1\n2\n", "copy/b-c=1", "copy/b/x=1", "copy/same/deep=1")
	putKeys(t, staging, "/zk/app/b=1\n3\n", "/zk/app/b-c=1", "/zk/app/b/y=1", "/zk/app/same/deep=1", "/zk/app/z=\xff")
	tell(t, staging, []story{{"put /app/z --acl world:anyone:cdr", "changed /app/z\n"}})
	const names = "D\t/app/a\nM\t/app/b\nD\t/app/b/x\nA\t/app/b/y\nA\t/app/z\n"
	for _, c := range []struct {
		line   string
		status int
		want   string
	}{
		{"diff --names /app staging:/app", 1, names},
		{"diff --names -r /app/ staging:/app/", 1, names},
		{"diff --stat /app staging:/app", 1, "CHANGE  LINES  BYTES  NAME\nD       +0 -1  -1     /app/a\nM       +1 -1  +0     /app/b\nD       +0 -1  -1     /app/b/x\nA       +1 -0  +1     /app/b/y\nA       +0 -0  +1     /app/z\n"},
		{"diff /app/b-c staging:/app/b-c", 0, ""},
		{"diff /app/same staging:/app/same", 0, ""},
		{"diff /app key:copy", 0, ""},
		{"diff key:copy /app", 0, ""},
		{"diff --names key:copy/b staging:/app/b", 1, "M\t/app/b\nD\tkey:copy/b/x\nA\t/app/b/y\n"},
		{"diff --names key: key:copy", 1, "…"},
		{"diff --names -o jsonl /app/a key:copy/b-c", 0, ""},
		{"diff --names -o jsonl /app/b-c staging:/app/b", 1, `{"name":"/app/b","what":"set"}` + "\n" + `{"name":"/app/b/y","what":"create"}` + "\n"},
		{"diff /none staging:/app", 3, ""},
		{"diff /app staging:/none", 3, ""},
		{"diff /app none:/app", 2, ""},
		{"diff /app staging:/app --from 10m", 2, ""},
		{"diff /app /app /app", 2, ""},
	} {
		out, err := okapi(t, prod, strings.Fields(c.line)...)
		if exitStatus(err) != c.status || c.want != "…" && out != c.want {
			t.Errorf("okapi %s: status %d (%v), want %d\n%s, want\n%s", c.line, exitStatus(err), err, c.status, out, c.want)
		}
	}
	out, err := okapi(t, prod, "diff", "/app/b", "staging:/app/b")
	if want := "\n@@ -1,2 +1,2 @@\n 1\n-2\n+3\n"; exitStatus(err) != 1 || !strings.HasPrefix(out, "--- /app/b\t") || !strings.Contains(out, "\n+++ staging:/app/b\t") || !strings.Contains(out, want) {
		t.Errorf("%v\n%s, want %s", err, out, want)
	}
}

// TestDiffBetweenPages: many items that only one side has do not shift the comparison.
func TestDiffBetweenPages(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	text := new(strings.Builder)
	fmt.Fprintln(text, `{"name":"/top","value":""}`)
	for i := range 1100 {
		fmt.Fprintf(text, `{"name":"/top/a/%04d","value":"x"}`+"\n", i)
		if i%2 == 0 || i > 1000 {
			fmt.Fprintf(text, `{"name":"/top/b/%04d","value":"x"}`+"\n", i)
		}
	}
	if err := (streams{in: strings.NewReader(text.String()), out: new(strings.Builder)}).okapi(t.Context(), endpoint, "import", "-"); err != nil {
		t.Fatal(err)
	}
	out, err := okapi(t, endpoint, "diff", "--names", "/top/a", "/top/b")
	if exitStatus(err) != 1 || strings.Count(out, "\n") != 500 || strings.Count(out, "D\t/top/a/") != 500 {
		t.Errorf("%v: %d differences", err, strings.Count(out, "\n"))
	}
	if out, err := okapi(t, endpoint, "diff", "--names", "/top/b", "/top/a"); strings.Count(out, "A\t/top/a/") != 500 {
		t.Errorf("%v: %d differences the other way", err, strings.Count(out, "\n"))
	}
}
