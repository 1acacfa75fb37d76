package cli

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestBashWithoutPackages: the script works in a bash that has nothing else, and asks for words that bash splits, such
// as key:app, as a whole.
func TestBashWithoutPackages(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash")
	}
	script := filepath.Join(t.TempDir(), "okapi.bash")
	_, text, _ := call(never, "completion", "bash")
	if err := os.WriteFile(script, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	// This okapi prints the words that it gets, joined by commas.
	const test = `
source "$1"
okapi() { local IFS=,; echo "$*"; echo :4; }
COMP_LINE=$2 COMP_POINT=${#2} COMP_TYPE=9
COMP_WORDS=("${@:3}") COMP_CWORD=$(($# - 3))
__okapi_process_completion_results() { echo "$out"; }
__start_okapi
`
	for _, c := range []struct{ line, split, want string }{
		{"okapi get /a", "okapi|get|/a", "__complete,get,/a"},
		{"okapi get ", "okapi|get|", "__complete,get,"},
		{"okapi get key:ap", "okapi|get|key|:|ap", "__complete,get,key:ap"},
		{"okapi get key:", "okapi|get|key|:", "__complete,get,key:"},
		{"okapi  get --output=js", "okapi|get|--output|=|js", "__complete,get,--output=js"},
		{"okapi cp prod:/a test:/b", "okapi|cp|prod|:|/a|test|:|/b", "__complete,cp,prod:/a,test:/b"},
	} {
		out, err := exec.CommandContext(t.Context(), bash, append([]string{"--norc", "--noprofile", "-c", test, "bash", script, c.line}, strings.Split(c.split, "|")...)...).CombinedOutput()
		if err != nil || strings.TrimSpace(string(out)) != c.want {
			t.Errorf("%q: %v, %q, want %q", c.line, err, out, c.want)
		}
	}
}

// TestFlagValues: shells complete the values of flags, and commands accept each of them.
func TestFlagValues(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, name := range []string{"prod", "test"} {
		if status, _, errs := call(never, "context", "set", name, "--endpoints", "http://127.0.0.1:1"); status != 0 {
			t.Fatal(errs)
		}
	}
	for line, want := range map[string]string{
		"ls -o ": "table json jsonl yaml", "member list -o ": "table json jsonl yaml", "get -w ": "table json jsonl yaml", "find --kind ": "persistent ephemeral container ttl implicit key", "lock --like ": "curator kazoo etcd",
		"get --context ": "prod test", "member list --context ": "prod test", "context use ": "prod test", "context remove ": "prod test", "serve --log-level ": "debug info warn error",
	} {
		words := strings.Split(line, " ")
		_, out, _ := call(never, append([]string{"__complete"}, words...)...)
		got, directive, _ := strings.Cut(out, ":")
		if strings.Join(strings.Fields(got), " ") != want || !strings.HasPrefix(directive, "4\n") {
			t.Errorf("okapi %s: completed to %q, want %q", line, out, want)
		}
	}
	// With an alias such as o='okapi --context=prod', the script puts a flag first.
	if _, out, _ := call(never, "--context=prod", "__completeNoDesc", "get", "-o", ""); !strings.HasPrefix(out, "table\njson\n") {
		t.Errorf("after a flag, -o is completed to %q", out)
	}
	// A value that is completed stands in the help, and each of these flags exists.
	var known []string
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		for _, below := range c.Commands() {
			check(below)
		}
		for name, values := range flagValues {
			f := c.Flag(name)
			if f == nil || f.Hidden {
				continue
			}
			known = append(known, name)
			for _, value := range values {
				if !strings.Contains(f.Usage, value) {
					t.Errorf("%s --%s: the help does not have the value %s: %s", c.CommandPath(), name, value, f.Usage)
				}
			}
		}
	}
	check(Command(Program{}, io.Discard))
	for name := range flagValues {
		if !slices.Contains(known, name) && name != "write-out" {
			t.Errorf("no command has --%s", name)
		}
	}
}
