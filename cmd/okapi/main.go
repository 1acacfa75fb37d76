// Command okapi is the server; okapi serve runs a member of a cluster.
package main

import (
	"os"
	_ "time/tzdata" // The image has no zone files.

	"github.com/okapi-kv/okapi/internal/cli"
	"github.com/okapi-kv/okapi/internal/server"
)

func main() {
	runProfile()
	os.Exit(cli.Main(cli.Arguments(os.Args), os.Stdout, os.Stderr, cli.Program{Build: server.Build(), Serve: serve, Restore: server.Restore, Export: server.Export, ExportEtcd: server.ExportEtcd, OpenBackup: server.OpenBackup, Repair: server.Repair, Bootstrap: server.Bootstrap, Check: server.Check, CheckFollowed: server.CheckFollowed}))
}
