package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// completionCommand replaces cobra's, which prints its help for an unknown shell and does not fail.
func completionCommand() *cobra.Command {
	shells := []string{"bash", "zsh", "fish"}
	return &cobra.Command{
		Use:   "completion " + strings.Join(shells, "|"),
		Short: "Print a script that completes okapi's commands in your shell",
		Long: "completion prints a script that completes okapi's commands and flags in your shell. The packages install it.\n" +
			"To load it only into the shell that you are using:\n\n" +
			"  source <(okapi completion bash)\n" +
			"  source <(okapi completion zsh)\n" +
			"  okapi completion fish | source",
		ValidArgs: shells, DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch strings.Join(args, " ") {
			case "bash":
				return printBashCompletion(root, out)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			}
			return fmt.Errorf("okapi completion takes the name of one shell: %s", strings.Join(shells, ", "))
		},
	}
}
