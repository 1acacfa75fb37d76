package pagetest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fenced lets the pages of these tests have ~~~ for a fence, which a raw string cannot hold.
func fenced(page string) string { return strings.ReplaceAll(page, "~~~", fence) }

func TestParse(t *testing.T) {
	got, err := Parse(fenced(`Text.

~~~
<!--block example-->
~~~

1. A step:

   <!--block step-1-->
   ~~~sh
   okapi serve
   ~~~

| no | name |

<!--block limits-->
| a | b |
|---|---|

Text.
`))
	want := []Block{
		{"", "", "<!--block example-->\n"},
		{"step-1", "sh", "   okapi serve\n"},
		{"limits", "table", "| a | b |\n|---|---|\n"},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestParseRefusesBadMarks(t *testing.T) {
	for name, page := range map[string]string{
		"text below":       "<!--block a-->\ntext\n~~~sh\n~~~\n",
		"blank line below": "<!--block a-->\n\n~~~sh\n~~~\n",
		"last line":        "<!--block a-->",
		"no name":          "<!--block-->\n~~~sh\n~~~\n",
		"name twice":       "<!--block a-->\n~~~sh\n~~~\n<!--block a-->\n~~~sh\n~~~\n",
	} {
		if blocks, err := Parse(fenced(page)); err == nil {
			t.Errorf("%s: got %q, want an error", name, blocks)
		}
	}
}

// recorder notes a failure, and lets the test go on.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Fatalf(string, ...any) { r.failed = true }

func TestNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(file, []byte(fenced("~~~sh\none\n~~~\n<!--block b-->\n~~~sh\ntwo\n~~~\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Named(t, file, "b"); got != "two\n" {
		t.Errorf("block b is %q, want the second one", got)
	}
	r := &recorder{TB: t}
	if Named(r, file, "a"); !r.failed {
		t.Error("a missing mark does not fail the test")
	}
}

func TestWithoutMarks(t *testing.T) {
	if got, want := WithoutMarks("4<!--const a.b--> or 5<!--flag c-d--> files"), "4 or 5 files"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
