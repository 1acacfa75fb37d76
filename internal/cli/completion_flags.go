package cli

import (
	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/tool"
)

// flagValues are the values that a flag can have. They are the same for all commands with the flag.
var flagValues = map[string][]cobra.Completion{
	"client":    {"lean", "stock"},
	"draw":      {"uniform", "zipf", "sequential"},
	"kind":      {"persistent", "ephemeral", "container", "ttl", "implicit", "key"},
	"like":      {"curator", "kazoo", "etcd"},
	"log-level": {"debug", "info", "warn", "error"},
	"output":    {"table", "json", "jsonl", "yaml"},
	"write-out": {"table", "json", "jsonl", "yaml"},
}

// completeFlags lets shells complete the values of flags.
func completeFlags(c *cobra.Command) {
	for _, below := range c.Commands() {
		completeFlags(below)
	}
	for name, values := range flagValues {
		if c.Flag(name) != nil {
			// It fails if the command above has registered the flag.
			_ = c.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
		}
	}
	if c.Flag("context") != nil {
		_ = c.RegisterFlagCompletionFunc("context", tool.CompleteContexts)
	}
}
