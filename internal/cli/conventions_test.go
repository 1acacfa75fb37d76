package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// withoutOutput are the commands that run a server, print a script, or print nothing.
var withoutOutput = []string{
	"serve", "etcd", "zookeeper", "container", "gateway", "grpc-proxy", "follow etcd", "follow zookeeper",
	"completion", "context set", "context use", "context remove",
}

// TestConventions holds each command to the conventions in docs/tool.md.
func TestConventions(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		checkHelp(t, c)
		if c.Runnable() && !c.HasSubCommands() {
			checkFlags(t, c)
		}
		for _, below := range c.Commands() {
			if !below.Hidden {
				walk(below)
			}
		}
	}
	walk(Command(Program{}, io.Discard))
}

func checkHelp(t *testing.T, c *cobra.Command) {
	path := strings.Fields(c.CommandPath())[1:]
	help, errs := okapi(append(path, "--help")...)
	if help == "" || strings.Contains(help, "docs/") {
		t.Errorf("%s: the help is missing, or cites a file that the user lacks: %s", path, errs)
	}
	for line := range strings.SplitSeq(help, "\n") {
		if utf8.RuneCountInString(line) > 80 {
			t.Errorf("%s: a line of the help has more than 80 columns: %s", path, line)
		}
	}
	if c.Flag("context") != nil && strings.Contains(help, "--cacert string") != (c.Name() == "connection") {
		t.Errorf("%s: want the connection flags in okapi help connection, and only there", path)
	}
	if len(path) == 1 && c.Runnable() && c.GroupID == "" && !slices.Contains([]string{"completion", "version"}, c.Name()) {
		t.Errorf("%s is in no group of the help", path)
	}
}

func checkFlags(t *testing.T, c *cobra.Command) {
	path := strings.TrimPrefix(c.CommandPath(), "okapi ")
	if f := c.Flag("output"); (f == nil || f.Shorthand != "o") != slices.Contains(withoutOutput, path) {
		t.Errorf("%s: want either -o or a place in withoutOutput", path)
	}
	if c.Name() == "list" && !c.HasAlias("ls") {
		t.Errorf("%s lacks the alias ls", path)
	}
	for has, needs := range map[string]string{"context": "timeout", "rev": "before", "until": "since"} {
		if c.Flag("context") != nil && c.Flag(has) != nil && c.Flag(needs) == nil {
			t.Errorf("%s has --%s, but not --%s", path, has, needs)
		}
	}
	if c.Flag("rev") != nil && c.Flag("at") == nil && c.Flag("since") == nil {
		t.Errorf("%s takes a revision, but no time", path)
	}
	for _, flags := range []*pflag.FlagSet{c.Flags(), c.InheritedFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if (f.Value.Type() == "duration" || slices.Contains([]string{"at", "since", "until"}, f.Name)) && f.Value.Set("7d") != nil {
				t.Errorf("%s --%s refuses 7d", path, f.Name)
			}
		})
	}
}

func TestLocalCommandsPrintJSON(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	okapi("context", "set", "prod", "--endpoints=127.0.0.1:1", "--user=ann:secret")
	if err := os.Rename(backupOf(t), os.Getenv("HOME")+"/b"); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"version":                        `"version": "1.2.3"`,
		"context":                        `"user": "ann"`,
		"context list":                   `"current": true`,
		"backup key":                     "AGE-SECRET-KEY",
		"backup verify testdata/backups": `"ok": true`,
		"backup verify testdata/none":    `"ok": false`,
		"backup restore":                 `"ok": false`,
		"stat / --from=~/b":              `"name": "/"`,
	} {
		if out, errs := okapi(strings.Fields(line + " -o json")...); !json.Valid([]byte(out)) || !strings.Contains(out, want) {
			t.Errorf("%s: want JSON with %s: %s%s", line, want, out, errs)
		}
	}
}

// TestSlowCommandShowsProgress: a terminal shows the elapsed time until the result comes. A file gets only the result.
func TestSlowCommandShowsProgress(t *testing.T) {
	simulate(t, func(t *testing.T, _ func(http.Handler) *httptest.Server) {
		p := Program{Repair: func(_ string, out io.Writer) error {
			time.Sleep(3500 * time.Millisecond) // simulated
			_, err := io.WriteString(out, "done\n")
			return err
		}}
		var screen, file strings.Builder
		Main([]string{"repair", "dir"}, terminal.NewFixed(&screen, 80), terminal.NewFixed(&screen, 80), p)
		Main([]string{"repair", "dir"}, &file, &file, p)
		if want := "\rworking for 2s\x1b[K\rworking for 3s\x1b[K\r\x1b[Kdone\n"; screen.String() != want || file.String() != "done\n" {
			t.Errorf("the terminal gets %q, want %q; the file gets %q", screen.String(), want, file.String())
		}
	})
}
