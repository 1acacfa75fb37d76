package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Compatible has the versions of the two protocols that okapi follows where versions differ.
const Compatible = "ZooKeeper 3.9 / etcd 3.7 compatible"

func versionCommand(build telemetry.Build) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  tool.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printVersion(cmd.OutOrStdout(), build)
		},
	}
}

// printVersion prints the release, the commit, and the newest feature level that the program supports.
func printVersion(out io.Writer, build telemetry.Build) error {
	text := fmt.Sprintf("okapi %s\nrevision %s\nfeature level %d\n%s %s/%s\n%s\n",
		build.Version, build.Revision, command.LevelNewest, runtime.Version(), runtime.GOOS, runtime.GOARCH, Compatible)
	_, err := io.WriteString(out, text)
	return err
}
