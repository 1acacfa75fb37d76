// Package cli is okapi's command line. It makes a config.Config from the arguments, the environment and the
// configuration file, and passes it to the function that does the work. It prints each problem in one line, and decides
// the exit status.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// ServeFunc runs one member until ctx ends, and then until the current requests are answered. out gets texts for the
// user at the terminal, such as how to connect; it is not the log. The function returns nil or the error of ctx if it
// was stopped. Any other error says why the member could not start or continue.
type ServeFunc func(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error

// Program has the functions that the commands call.
type Program struct {
	// Build is the release and commit of the program.
	Build telemetry.Build
	// Serve runs a member.
	Serve ServeFunc
	// Restore makes the data directory of a member from a backup, and prints to out what it has.
	Restore func(cfg config.Config, from config.Backup, out io.Writer) error
	// Export makes a dataDir for ZooKeeper from a backup, and ExportEtcd a snapshot for etcd. They print to out what it
	// has.
	Export, ExportEtcd func(from config.Backup, to string, out io.Writer) error
	// OpenBackup opens a backup, so that commands can read it like a member. notes are things that the user should know
	// about the backup.
	OpenBackup func(from config.Backup) (o admin.Options, notes []string, err error)
	// Check checks whether a member could start with a configuration, and starts nothing. found has the problems, the
	// worst first. well has the checks without problems.
	Check func(cfg config.Config) (found []api.Finding, well []string)
	// CheckFollowed prints whether okapi can follow a ZooKeeper or an etcd, and with which flags. The error says why it
	// cannot.
	CheckFollowed func(ctx context.Context, cfg *config.Config, out io.Writer) error
	// Repair lets a member trust its log although the end may be missing, and prints to out what the log has.
	Repair func(directory string, out io.Writer) error
	// Bootstrap ends the wait of a member without data for missing members, so that it founds its cluster. It prints
	// the names of the missing members to out.
	Bootstrap func(directory string, out io.Writer) error
}

// Main runs the command line args, without the name of the program. It returns the exit status: 0, or 1 after a problem
// that has no other status. Help and results go to out, the log and problems to errs.
func Main(args []string, out, errs io.Writer, p Program) int {
	vfs.UseFiles(config.NamedPaths(args, os.Environ()))
	out, errs = terminal.New(out), terminal.New(errs)
	root := Command(p, errs)
	// Only a shell needs these, and cobra never frees them. An alias can put flags before the request.
	if slices.Contains(args, cobra.ShellCompRequestCmd) || slices.Contains(args, cobra.ShellCompNoDescRequestCmd) {
		completeFlags(root)
	}
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(errs)
	cmd, err := root.ExecuteContextC(tool.Context(context.Background(), tool.Program{
		Local:       func() ([]string, error) { return localServer(errs, serverProcesses()) },
		OpenBackup:  p.openBackup,
		OpenForeign: openForeign,
		Check:       p.checkLine,
	}))
	if err == nil {
		return 0
	}
	if text := strings.TrimSpace(nameFlags(cmd, err.Error())); text != "" {
		for line := range strings.SplitSeq(text, "\n") {
			fmt.Fprintf(errs, "okapi: %s\n", line)
		}
	}
	if own := (interface{ ExitStatus() int })(nil); errors.As(err, &own) {
		return own.ExitStatus()
	}
	return 1
}

// Command returns all commands. The man pages are made from them too.
func Command(p Program, errs io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:           "okapi",
		Short:         "A coordination server for ZooKeeper and etcd clients",
		Long:          "okapi is one server for ZooKeeper clients and etcd clients. Both use the same cluster and can share data.",
		SilenceErrors: true, SilenceUsage: true, DisableSuggestions: true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	version := root.Flags().Bool("version", false, "Print the version.")
	root.Args = cobra.ArbitraryArgs // Then chooseCommand reports an unknown command.
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *version {
			_, err := io.WriteString(cmd.OutOrStdout(), versionText(p.Build))
			return err
		}
		return chooseCommand(cmd, args)
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		// The flag is one of a command below this one.
		if before := cmd.Flags().Args(); len(before) > 0 && cmd.HasSubCommands() {
			return chooseCommand(cmd, before)
		}
		if other := explainOtherFlag(cmd, err); other != nil {
			return other
		}
		return fmt.Errorf("%w%s: see %s --help", err, suggestFlag(cmd, err), cmd.CommandPath())
	})
	root.SetHelpCommand(helpCommand())
	root.SetHelpFunc(printHelp)
	root.AddGroup(tool.Groups()...)
	root.AddCommand(tool.Commands()...)
	grouped(root, tool.MaintenanceGroup, tool.MemberCommand(errs), tool.WithReport(repairCommand(p)), tool.WithReport(bootstrapCommand(p)))
	grouped(root, tool.BackupGroup, snapshotCommand(p), backupCommand(p), followCommand(p, errs))
	grouped(root, tool.ClusterGroup, healthCommand())
	for _, c := range root.Commands() {
		if !c.Runnable() { // it only has other commands below it
			c.RunE = chooseCommand
		}
	}
	root.AddGroup(&cobra.Group{ID: serverGroup, Title: "Run a server or a proxy:"})
	grouped(root, serverGroup, serveCommand(p, errs), etcdCommand(p, errs), zooKeeperCommand(p, errs),
		containerCommand(p, root), gatewayCommand(errs), proxyCommand(errs))
	root.AddCommand(completionCommand(), versionCommand(p.Build), zkServerCommand())
	root.AddCommand(helpTopics()...)
	unifyFlagValues(root)
	addOtherNames(root)
	return root
}

// serverGroup has the commands that run a server.
const serverGroup = "servers"

// grouped adds commands that are shown together in the help.
func grouped(root *cobra.Command, group string, all ...*cobra.Command) {
	for _, c := range all {
		c.GroupID = group
	}
	root.AddCommand(all...)
}

// helpCommand is like cobra's, but returns an error if there is no such command.
func helpCommand() *cobra.Command {
	return &cobra.Command{Use: "help [command]", Short: "Help about any command", RunE: func(cmd *cobra.Command, args []string) error {
		about, rest, err := cmd.Root().Find(args)
		if err != nil {
			return err
		}
		return chooseCommand(about, rest)
	}}
}

// chooseCommand runs a command that only has other commands below it. It prints the help, or reports an unknown
// command.
func chooseCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unknown command %q for %q%s: see %s --help", args[0], cmd.CommandPath(), suggestCommand(cmd, args[0]), cmd.CommandPath())
	}
	return cmd.Help()
}

// suggestCommand suggests the known command that is most similar to the one that was typed. It is empty if none is
// similar.
func suggestCommand(cmd *cobra.Command, typed string) string {
	var known []string
	for _, c := range cmd.Commands() {
		if slices.Contains(c.SuggestFor, typed) { // This is its name in shells.
			return " (did you mean " + c.Name() + "?)"
		}
		if c.IsAvailableCommand() {
			known = append(known, c.Name())
		}
	}
	if meant := config.Nearest(typed, known); meant != "" {
		return " (did you mean " + meant + "?)"
	}
	return ""
}

// suggestFlag suggests a flag if the error is about an unknown one.
func suggestFlag(cmd *cobra.Command, err error) string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return ""
	}
	if name := unknown.GetSpecifiedName(); cmd.Flags().Lookup("yes") != nil && (name == "f" || name == "force") {
		return " (did you mean --yes?)"
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	if meant := config.Nearest(unknown.GetSpecifiedName(), known); meant != "" {
		return " (did you mean --" + meant + "?)"
	}
	return ""
}
