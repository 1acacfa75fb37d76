package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestImportOfConsul: values and flags are stored as the Consul port reads them, and a bad file writes nothing.
func TestImportOfConsul(t *testing.T) {
	t.Parallel()
	endpoint, file := serveMember(t), filepath.Join(t.TempDir(), "f")
	const exported = "import testdata/consul-1.7.3.json"
	flagsOf := func(key string) string { return fmt.Sprintf("hex:%x", "consul/"+key+"\x00meta") }
	pair := func(key string, flags int) string {
		return fmt.Sprintf(`{"key":"%s","flags":%d,"value":"eA=="}`, key, flags)
	}
	good := pair("a", 0) + ","
	for i, c := range []struct{ pairs, line, want string }{
		{"", exported + " --to /consul", "error: leave out --to"},
		{"", exported + " --to key:consul.checks/", "error: leave out --to"},
		{"", exported + " --delete", "error: --delete needs an export of okapi"},
		{"", "import FILE --format consul", "error: there is nothing"},
		{good, "import FILE", "error: read as consul: line 1"},
		{good + pair("b", -1), "import FILE", "error: unexpected number -1"},
		{good + pair("a", 1), "import FILE", "error: has two values"},
		{good + pair(`a\u0000holder`, 0), "import FILE", "error: without NUL"},
		{good + pair("", 0), "import FILE --to key:consul/x", "error: has no name"},
		{good + `{"key":"b","value":"?"}`, "import FILE", `error: "b": want a value in base64`},
		{good + `{"key":"b"}`, "import FILE", `error: "b": want a value in base64`},
		{good + `{"key":"b","value":"","namespace":"team"}`, "import FILE", "error: is in a namespace"},
		{"", "ls key:", ""},

		{"", exported, "8 created\n"},
		{"", exported, "nothing to do\n"},
		{"", "get key:consul/app/binary", "\x00\xff"},
		{"", "get key:consul/app/", ""},
		{"", "get " + flagsOf("app/binary"), `{"Flags":18446744073709551615}`},
		{pair("/a", 0), "import FILE --to key:consul/staging", "1 created\n"},
		{"", "get key:consul/staging//a", "x"},
		{pair("app/empty", 5), "import FILE --keep-existing", "nothing to do\n"},
		{pair("app/binary", 0), "import FILE", "error: this will change 2"},
		{"", "put " + flagsOf("app/empty") + ` {"Flags":5,"LockIndex":3}`, "created " + flagsOf("app/empty") + "\n"},
		{pair("app/empty", 0), "import FILE --yes", "2 changed\n"},
		{"", "get " + flagsOf("app/empty"), `{"LockIndex":3}`},
	} {
		if err := os.WriteFile(file, []byte("["+c.pairs+"]"), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := okapi(t, endpoint, strings.Fields(strings.Replace(c.line, "FILE", file, 1))...)
		cause, fails := strings.CutPrefix(c.want, "error: ")
		if fails && !strings.Contains(fmt.Sprint(err), cause) || !fails && (err != nil || got != c.want) {
			t.Errorf("case %d, %s: got %q, %v; want %q", i, c.line, got, err, c.want)
		}
	}
}
