package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/etcd"
)

// ownNames are the names that the program may have. In a container, it also has the names of the programs that its
// image replaces.
var ownNames = []string{"okapi", "etcd", "zkServer.sh", "docker-entrypoint.sh", "healthcheck.sh"}

// Arguments returns the arguments for a command line. If the program has the name of another one, such as etcd, it
// behaves like that one, and the first argument is okapi's command for this.
func Arguments(line []string) []string {
	switch name := filepath.Base(line[0]); {
	case name == "docker-entrypoint.sh":
		return append([]string{"container"}, line[1:]...)
	case name == "etcdctl": // The image's own program cannot read keys of root: internal/support/vfs/capability_linux.go.
		return append([]string{"container", "/usr/local/bin/etcdctl"}, line[1:]...)
	case name == "healthcheck.sh":
		return []string{"health"}
	case name == "zkServer.sh" && slices.Contains(line, "start-foreground"):
		return append([]string{"container"}, line...)
	case name == "etcd" && len(line) > 1 && slices.Contains([]string{"gateway", "grpc-proxy"}, line[1]):
		return line[1:]
	case name == "etcd", name == "zkServer.sh":
		return append([]string{name}, line[1:]...)
	}
	return line[1:]
}

const etcdLong = `This command runs a member with the flags, environment variables (ETCD_DATA_DIR) or --config-file of etcd 3.7.
So okapi can replace etcd in a systemd unit or a Kubernetes manifest. The binary may have the name "etcd".

It serves only etcd clients. To serve ZooKeeper clients too, add okapi's --listen-zookeeper or
OKAPI_LISTEN_ZOOKEEPER. If okapi cannot do what a flag asks for, it says so and what to do instead.

With --check, it only checks whether a server could start with the other flags.

`

// etcdCommand parses its flags itself, because etcd's flags may begin with one dash.
func etcdCommand(p Program, errs io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:                "etcd [etcd flags]",
		Short:              "Run a server with etcd's flags, environment variables or configuration file",
		Long:               etcdLong,
		DisableFlagParsing: true, DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			out := cmd.OutOrStdout()
			check := slices.Contains(args, "--"+checkFlag) // etcd has no such flag.
			args = slices.DeleteFunc(args, func(a string) bool { return a == "--"+checkFlag })
			cfg, err := config.LoadEtcd(args, os.Environ(), os.ReadFile)
			switch {
			case errors.Is(err, flag.ErrHelp):
				_, err = io.WriteString(out, wrapText(etcdLong+config.EtcdHelp()))
				return err
			case errors.Is(err, config.ErrVersion):
				// Scripts read the first line.
				_, err = fmt.Fprintf(out, "etcd Version: %s\nokapi Version: %s\nGo Version: %s\nGo OS/Arch: %s/%s\n",
					etcd.ServerVersion, p.Build.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
				return err
			case check:
				return p.check(cfg, err, out)
			case err != nil:
				return err
			}
			return run(p.Serve, cfg, out, errs)
		},
	}
}
