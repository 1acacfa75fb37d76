package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestEveryFlag: scripts depend on the names of commands, and on their flags and defaults. testdata/commands.txt has
// all of them. It leaves out the flags of commands that run a server, because these are settings, which
// docs/operating/config.md has.
func TestEveryFlag(t *testing.T) {
	var out strings.Builder
	var add func(c *cobra.Command)
	add = func(c *cobra.Command) {
		aliases := ""
		if len(c.Aliases) > 0 {
			aliases = " (" + strings.Join(c.Aliases, ", ") + ")"
		}
		fmt.Fprintf(&out, "%s%s\n", c.UseLine(), aliases)
		if !slices.Contains([]string{"serve", "etcd", "zookeeper", "container"}, c.Name()) {
			var flags []string
			c.Flags().VisitAll(func(f *pflag.Flag) {
				value := f.DefValue
				if f.Name == "as" {
					value = "host:process"
				}
				flags = append(flags, fmt.Sprintf("    --%s -%s %s %q without a value %q\n", f.Name, f.Shorthand, f.Value.Type(), value, f.NoOptDefVal))
			})
			slices.Sort(flags)
			out.WriteString(strings.Join(flags, ""))
		}
		for _, below := range c.Commands() {
			add(below)
		}
	}
	add(Command(Program{}, io.Discard))
	goldenfile.Compare(t, "testdata/commands.txt", out.String(), "Accept it only if no script breaks.")
}
