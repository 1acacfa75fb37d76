package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/config"
)

// nameFlags changes an error of a command, so that it advises no flag that the command lacks. Commands that read a data
// directory without a server share their errors with okapi serve, but have few of its flags.
func nameFlags(cmd *cobra.Command, text string) string {
	if cmd.DisableFlagParsing || cmd.Flags().Lookup("endpoints") != nil { // It has the flags of a server, or the error is about them.
		return text
	}
	names, standard := map[string]string{}, config.Default()
	for _, s := range standard.Settings() {
		if cmd.Flags().Lookup(s.Flag) == nil {
			names[s.Flag] = "--" + s.Flag + " of okapi serve"
		}
	}
	for flag, word := range map[string]string{"data-dir": "data directory", "wal-dir": "directory for the log"} {
		if names[flag] != "" && !strings.HasPrefix(text, "unknown flag") {
			names[flag] = word
		}
	}
	return config.RenameFlags(text, names)
}
