// Command okapi is the server; okapi serve runs a member of a cluster.
package main

import (
	"os"
	_ "time/tzdata" // The image has no zone files.

	"github.com/okapi-kv/okapi/internal/cli"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/version"
)

func main() {
	runProfile()
	os.Exit(cli.Main(cli.Arguments(os.Args), os.Stdout, os.Stderr, cli.Program{
		Build:         version.Build(),
		Serve:         serve,
		Restore:       boot.Restore,
		Export:        boot.Export,
		ExportEtcd:    boot.ExportEtcd,
		OpenBackup:    server.OpenBackup,
		Repair:        boot.Repair,
		Bootstrap:     join.Bootstrap,
		Check:         boot.Check,
		CheckFollowed: server.CheckFollowed,
	}))
}
