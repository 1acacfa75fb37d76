package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Compatible has the versions of the two protocols that okapi follows where versions differ.
const Compatible = "ZooKeeper 3.9 / etcd 3.7 compatible"

func versionCommand(build telemetry.Build) *cobra.Command {
	return tool.WithResult(&cobra.Command{Use: "version", Short: "Print the version", Args: tool.NoArguments}, func() (any, string, error) {
		return map[string]any{
			"version": build.Version, "revision": build.Revision, "feature_level": command.LevelNewest,
			"go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
		}, versionText(build), nil
	})
}

// versionText has the release, the commit, and the newest feature level that the program supports.
func versionText(build telemetry.Build) string {
	return fmt.Sprintf("okapi %s\nrevision %s\nfeature level %d\n%s %s/%s\n%s\n",
		build.Version, build.Revision, command.LevelNewest, runtime.Version(), runtime.GOOS, runtime.GOARCH, Compatible)
}
