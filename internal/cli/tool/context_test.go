package tool

import (
	"fmt"
	"github.com/spf13/cobra"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestContexts compares with testdata/contexts.txt what okapi context prints. At the end, the file of the user has the
// contexts that are left.
func TestContexts(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir()) // for systems without XDG
	for _, name := range []string{"OKAPI_CONTEXT", "OKAPI_ENDPOINTS", "ETCDCTL_ENDPOINTS"} {
		t.Setenv(name, "")
	}
	var out strings.Builder
	run := func(line string) {
		fmt.Fprintf(&out, "$ okapi context %s\n", line)
		c := contextCommand()
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(append([]string{}, strings.Fields(line)...))
		c.SetOut(&out)
		c.SetErr(&out)
		if err := c.ExecuteContext(t.Context()); err != nil {
			fmt.Fprintln(&out, err)
		}
	}
	for _, line := range []string{
		"", "use prod", "set prod --endpoints http://p:1 --user ann:pw", "set test --endpoints http://t:1", "", "use test", "", "set prod --user bob:x", "set prod --endpoints=", "set key --endpoints a:1", "set hex --endpoints a:1", "set a=b --endpoints a:1", "set other",
		"use none", "", "use test", "use", "remove a b", "remove none", "remove test", "", "use prod",
	} {
		run(line)
	}
	t.Setenv("OKAPI_CONTEXT", "test")
	run("")
	run("use prod")
	goldenfile.Compare(t, "testdata/contexts.txt", out.String(), "Read it as a user who has typed the command.")
	want := client.Settings{Endpoints: "http://p:1", User: "bob:x"}
	if all, err := client.LoadContexts(); err != nil || all.Current != "prod" || len(all.Contexts) != 1 || all.Contexts["prod"] != want {
		t.Errorf("the file has %+v, %v, want prod with %+v", all, err, want)
	}
	if names, _ := CompleteContexts(nil, nil, ""); !slices.Equal(names, []string{"prod"}) {
		t.Errorf("names are completed to %q", names)
	}
}

func TestPrintedCommandsNameTheClusterOfAVariable(t *testing.T) {
	t.Setenv("OKAPI_ENDPOINTS", "test:2379")
	if got, want := commandText(&cobra.Command{Use: "okapi"}, "restore"), "okapi restore --endpoints=test:2379"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
