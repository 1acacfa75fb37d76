// Package tool has okapi's commands that ask a cluster. Those that run a server or work on its files are in package
// cli. Each command is in its own file, with its flags, its requests through package client, and its output. The
// members do the work; the commands only decide how to show it.
package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// The groups of the commands in the help.
const (
	groupData    = "data"
	groupHistory = "history"
	groupWrite   = "write"
	groupLocks   = "locks"
	groupAccess  = "access"
	// ClusterGroup has the commands that show how the cluster is.
	ClusterGroup = "cluster"
	// BackupGroup has the commands that take data out of a cluster, or bring them in.
	BackupGroup = "backup"
	// MaintenanceGroup has the commands that change members and their storage.
	MaintenanceGroup = "maintenance"
)

// Groups returns the groups of the commands, in the order of the help.
func Groups() []*cobra.Group {
	return []*cobra.Group{
		{ID: groupData, Title: "Read znodes and keys:"},
		{ID: groupWrite, Title: "Change znodes and keys:"},
		{ID: groupHistory, Title: "See and undo changes:"},
		{ID: ClusterGroup, Title: "Check health, and find a cause:"},
		{ID: groupLocks, Title: "Work with locks, leases and services:"},
		{ID: groupAccess, Title: "Connect, and control access:"},
		{ID: BackupGroup, Title: "Back up, restore and migrate:"},
		{ID: MaintenanceGroup, Title: "Maintain a cluster:"},
	}
}

// Program has the functions that the commands need from the program that runs them.
type Program struct {
	// Local returns the URLs of the servers on this machine: see client.Client.
	Local func() ([]string, error)
	// Check checks whether the server could start that a command line starts. It does not start it.
	Check func(line []string) (found []api.Finding, well []string, err error)
	// OpenBackup opens a backup, and returns a handler that answers like a member. notes are things that the user
	// should know about the backup.
	OpenBackup func(from Backup) (members http.Handler, notes []string, err error)
	// OpenForeign connects to a ZooKeeper or an etcd: see client.Client.
	OpenForeign func(ctx context.Context, c *client.Client, zooKeeper bool) (*client.Foreign, error)
}

type programKey struct{}

// Context returns a context with a Program, for ProgramOf.
func Context(ctx context.Context, p Program) context.Context {
	return context.WithValue(ctx, programKey{}, p)
}

// ProgramOf returns the Program of a command. In a test there may be none.
func ProgramOf(cmd *cobra.Command) Program {
	p, _ := cmd.Context().Value(programKey{}).(Program)
	return p
}

// Commands returns all commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		getCommand(), listCommand(), treeCommand(), browseCommand(), findCommand(),
		grepCommand(), usageCommand(), statCommand(), rightsCommand(), watchCommand(),
		putCommand(), createCommand(), editCommand(), rmCommand(), moveCommand(), copyCommand(), exportCommand(), importCommand(),
		logCommand(), diffCommand(), restoreCommand(), forgetCommand(),
		statusCommand(), consoleCommand(), doctorCommand(), topCommand(), eventsCommand(), benchCommand(), contextCommand(),
		sessionsCommand(), leasesCommand(), locksCommand(), lockCommand(), electCommand(), servicesCommand(),
		userCommand(), roleCommand(), authCommand(), alarmCommand(), compactCommand(), defragCommand(),
	}
}

// session is one run of a command: its connection to a cluster, and its output.
type session struct {
	client.Client
	others        []*client.Client // of the contexts in the arguments
	from, keyFile string

	timeout time.Duration
	format  string
	out     io.Writer
	errs    io.Writer
	unended *list // the last list, until its end
}

// command completes a command with the flags and the error handling that all commands share. setUp adds its own flags,
// and run carries it out. Arguments that the usage calls NAME, FROM or TO are completed with the names of existing
// items.
func command(group string, c *cobra.Command, setUp func(s *session), run func(ctx context.Context, s *session, args []string) error) *cobra.Command {
	s := &session{}
	c.GroupID = group
	flags := c.Flags()
	flags.SortFlags = false
	if setUp != nil {
		setUp(s)
	}
	var output OutputFlag
	output.Add(flags)
	flags.DurationVar(&s.timeout, "timeout", 0, "How long the command may take; 0 is no limit.")
	s.addSource(c)
	s.Add(flags)
	if c.ValidArgsFunction == nil && completes(c.Use) {
		c.ValidArgsFunction = s.completeNames
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := output.Check(); err != nil {
			return err
		}
		s.format = output.format
		piped, stopPipe := watchPipe(cmd)
		defer stopPipe()
		stopProgress := ShowElapsed(cmd)
		defer stopProgress()
		s.out, s.errs, s.AskPassword = cmd.OutOrStdout(), cmd.ErrOrStderr(), askPasswordAfter(stopProgress)
		s.Progress = newProgress(s.errs, "read").items
		if err := s.connect(cmd); err != nil {
			return withStatus(err)
		}
		defer s.closeAll()
		told, stop := signal.NotifyContext(piped, endSignals()...)
		defer stop()
		ctx, cancel := client.Within(told, s.timeout)
		defer cancel()
		err := run(ctx, s, args)
		if len(args) == 0 && isMissing(err) && s.IsForeign() { // There is no top of the tree, so it is an etcd.
			err = run(ctx, s, []string{"key:"})
		}
		err = suggestStale(explainWildcards(err, args), flags)
		if err != nil && s.timeout > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = overdueError{err, s.timeout}
		}
		if err = s.finish(err); errors.Is(context.Cause(piped), syscall.EPIPE) {
			return exitError{status: statusBrokenPipe}
		}
		return withStatus(err)
	}
	return c
}

// closeAll ends the sessions at all clusters. A ZooKeeper logs a stack trace for a client that just goes away.
func (s *session) closeAll() {
	for _, c := range append(s.others, &s.Client) {
		c.Close()
	}
}

// connectClient opens the client of a command. Set AskPassword first, unless the command must not prompt.
func connectClient(cmd *cobra.Command, c *client.Client) error {
	p := ProgramOf(cmd)
	c.Local, c.OpenForeign = p.Local, p.OpenForeign
	return c.Open()
}

// endSignals are the signals that end a command after it has cleaned up: those of Ctrl-C, kill and timeout, and of a
// terminal that was closed. The last one is ignored if nohup runs the command.
func endSignals() []os.Signal {
	all := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}

// completes reports whether a usage, such as "cp FROM TO", has names of items.
func completes(usage string) bool {
	return slices.ContainsFunc(strings.FieldsFunc(usage, func(r rune) bool { return !unicode.IsUpper(r) }), func(word string) bool {
		return word == "NAME" || word == "FROM" || word == "TO" || word == "PATH"
	})
}

// oneName parses the argument of a command that takes one name. If root is not empty, it is the default.
func oneName(cmd *cobra.Command, args []string, root string) (api.Name, error) {
	switch {
	case len(args) == 1:
		return api.ParseName(args[0])
	case len(args) == 0 && root != "":
		return api.ParseName(root)
	}
	return api.Name{}, fmt.Errorf("%s takes the name of one znode or key, but got %d: see %[1]s --help", cmd.CommandPath(), len(args))
}
