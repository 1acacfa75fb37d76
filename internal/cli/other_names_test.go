package cli

import (
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestEveryCommandOfOtherTools: testdata/other_tools.txt has the commands and flags of etcdctl 3.5 to 3.7 and of zkCli.sh
// 3.8 and 3.9. okapi understands each, or says what to use. What it names exists.
func TestEveryCommandOfOtherTools(t *testing.T) {
	text, err := os.ReadFile("testdata/other_tools.txt")
	if err != nil {
		t.Fatal(err)
	}
	root := Command(Program{}, io.Discard)
	root.InitDefaultHelpCmd()
	for line := range strings.Lines(string(text)) {
		words, flag := strings.Fields(line)[1:], ""
		if last := len(words) - 1; strings.HasPrefix(words[last], "-") {
			words, flag = words[:last], words[last]
		}
		cmd, _, err := root.Find(words)
		if err != nil || cmd == root && len(words) > 0 {
			t.Errorf("%s: there is no such command (%v)", line, err)
			continue
		}
		if i := slices.IndexFunc(otherCommands[:], func(o otherCommand) bool { return cmd.CommandPath() == "okapi "+o.name }); i >= 0 {
			if otherCommands[i].same == "" {
				checkInstead(t, root, otherCommands[i].instead, string(text))
				continue
			}
			cmd, _, _ = root.Find(strings.Fields(otherCommands[i].same))
		}
		if cmd.Hidden {
			t.Errorf("%s is another name of the hidden command %s", line, cmd.CommandPath())
		}
		checkOtherFlag(t, cmd, line, flag)
	}
	for _, o := range missingFlags {
		checkInstead(t, root, o.instead, string(text))
	}
}

// checkOtherFlag fails the test if a command neither has a flag nor says what to use.
func checkOtherFlag(t *testing.T, cmd *cobra.Command, line, flag string) {
	t.Helper()
	err := cmd.ParseFlags([]string{flag, "1"})
	var unknown *pflag.NotExistError
	if flag != "" && errors.As(err, &unknown) && explainOtherFlag(cmd, err) == nil {
		t.Errorf("%s: %s does not know the flag: %v", line, cmd.CommandPath(), err)
	}
}

// checkInstead fails the test if a text names a command that does not exist.
func checkInstead(t *testing.T, root *cobra.Command, text, others string) {
	t.Helper()
	for _, named := range regexp.MustCompile(`(okapi|etcdctl|zkCli\.sh)( [a-z]+)+`).FindAllString(text, -1) {
		words := strings.Fields(named)
		if words[0] != "okapi" {
			if !strings.Contains(others, strings.Join(words[:2], " ")) {
				t.Errorf("%q names %s, which does not exist", text, named)
			}
			continue
		}
		if cmd, _, err := root.Find(words[1:]); err != nil || cmd == root || cmd.Hidden {
			t.Errorf("%q names %s, which does not exist (%v)", text, named, err)
		}
	}
}

// TestOtherNamesRun: a command with the name that it has elsewhere does what okapi's own one does.
func TestOtherNamesRun(t *testing.T) {
	for line, want := range map[string]string{
		"txn":                    "okapi: okapi has no txn: etcdctl txn works here too",
		"getAcl /app":            "okapi: okapi has no getAcl: okapi stat NAME shows the ACL",
		"get /app --count-only":  "okapi: okapi get has no --count-only: okapi du -s NAME counts",
		"put -v 3 /app x":        "okapi: okapi put has no -v: --if-tag TAG writes",
		"-server zk1:2181 ls /":  "okapi: okapi has no -server: --endpoints HOST:PORT names the members",
		"set":                    "okapi: okapi put takes the name of a znode or key, and a value",
		"lease list a b":         "okapi: okapi leases takes",
		"endpoint status -w xml": `okapi: --output "xml": want table`,
		"get -w /app":            `okapi: --output "/app": want table, json, jsonl or yaml; okapi watch /app waits for changes`,
		"del key:a key:c":        "okapi: okapi del takes one name",
		"del key:a --prefix":     "okapi: --prefix needs a name that ends with a slash",
		"rmr /a /b":              "okapi: okapi rmr takes one name",
	} {
		if status, out, errs := call(never, append(strings.Fields(line), "--endpoints=http://127.0.0.1:1")...); status == 0 || out != "" || !strings.HasPrefix(errs, want) || strings.Count(errs, "\n") != 1 {
			t.Errorf("okapi %s: status %d, out %q, errs %q, want %q", line, status, out, errs, want)
		}
	}
	if _, help, _ := call(never, "--help"); strings.Contains(help, "rmr") || strings.Contains(help, "endpoint") {
		t.Errorf("the help has names of other tools:\n%s", help)
	}
}
