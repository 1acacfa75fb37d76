package cli

import (
	"errors"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/config"
)

// pathFlags may name a file. A shell leaves the ~ in --file=~/a.
var pathFlags = []string{"file", "from", "to", "backup-key-file", "zookeeper-log-dir"}

// unifyFlagValues makes the flags of all commands take the same forms: 7d in a duration, and ~ in a path.
func unifyFlagValues(c *cobra.Command) {
	for _, below := range c.Commands() {
		unifyFlagValues(below)
	}
	for _, flags := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			switch _, isSetting := f.Value.(*flagText); {
			case isSetting: // config.Load does it.
			case f.Value.Type() == "duration":
				f.Value = durationValue{f.Value}
			case f.Name == "before" && f.Value.Type() == "uint64":
				f.Value = changeValue{f.Value}
			case slices.Contains(pathFlags, f.Name):
				f.Value = pathValue{f.Value}
			}
		})
	}
}

type durationValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v durationValue) Set(text string) error {
	d, err := config.ParseDuration(text)
	if err != nil {
		return errors.New("want a duration, such as 90s, 1h30m or 7d")
	}
	return v.Value.Set(d.String())
}

type changeValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v changeValue) Set(text string) error {
	if _, err := strconv.ParseUint(text, 0, 64); err != nil {
		return errors.New("want a number from the column CHANGE of okapi log, not a time")
	}
	return v.Value.Set(text)
}

type pathValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v pathValue) Set(text string) error { return v.Value.Set(client.ExpandHome(text)) }
