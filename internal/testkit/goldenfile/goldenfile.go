// Package goldenfile compares what a test makes with a file in the repository. The file shows a reviewer what a change
// does to everything that the test covers.
package goldenfile

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Each test binary that imports this package has the flag. Compare looks it up by its name.
var _ = flag.Bool("update", false, "write the files that tests compare with again")

// Compare reports the lines in which got differs from the file. meaning is for the reader of the report: when a
// difference is right. With the flag -update, Compare writes the file first.
func Compare(t testing.TB, file, got, meaning string) {
	t.Helper()
	want := read(t, file, got)
	if diff := cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")); diff != "" {
		report(t, file, meaning, "-file +now:\n"+diff)
	}
}

// CompareBytes is Compare for a file that is not text. It reports the first difference.
func CompareBytes(t testing.TB, file string, got []byte, meaning string) {
	t.Helper()
	want := read(t, file, string(got))
	if want == string(got) {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	report(t, file, meaning, fmt.Sprintf("The file has %d bytes, and there are %d now. The first difference is at %d.", len(want), len(got), at))
}

// read returns what the file has. With the flag -update, it writes the file first.
func read(t testing.TB, file, got string) string {
	t.Helper()
	if flag.Lookup("update").Value.String() == "true" {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v (go test -run '^%s$' -update writes it)", err, t.Name())
	}
	return string(want)
}

func report(t testing.TB, file, meaning, diff string) {
	t.Helper()
	t.Errorf("%s differs from what the code does now. %s\n"+
		"To write it again, run in this folder: go test -run '^%s$' -update\n%s", file, meaning, t.Name(), diff)
}
