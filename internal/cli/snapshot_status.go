package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// backupStatus says what a backup has.
type backupStatus struct {
	Keys   int64 `json:"keys"`
	Znodes int64 `json:"znodes"`
	// Bytes is the size of all values.
	Bytes int64 `json:"bytes"`
	// Revision is that of the store. Changed is the time of the last change, or zero if the backup does not know it.
	Revision int64     `json:"revision"`
	Changed  time.Time `json:"changed,omitzero"`
	// Term and Index are those of the last Raft entry. Only they order the members of a cluster: a former leader can
	// have a higher revision from writes that were never committed.
	Term  uint64 `json:"term,omitempty"`
	Index uint64 `json:"index,omitempty"`
}

// backupStatusCommand is "okapi snapshot status".
func backupStatusCommand(p Program) *cobra.Command {
	var output tool.OutputFlag
	keyFile, skipsHashCheck := "", false
	cmd := &cobra.Command{
		Use:   "status BACKUP",
		Short: "Check a backup, and show its size and time",
		Long: "status reads a whole backup, of any kind that okapi snapshot restore accepts. It fails if the backup is damaged or incomplete. " +
			"To look into it, use --from BACKUP with commands such as okapi ls.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("%s takes 1 backup, but got %d: see %[1]s --help", cmd.CommandPath(), len(args))
			}
			if err := output.Check(); err != nil {
				return err
			}
			defer tool.ShowElapsed(cmd)()
			source := backupSource(tool.Backup{Name: client.ExpandHome(args[0]), KeyFile: keyFile})
			source.SkipHashCheck = skipsHashCheck
			opened, notes, err := p.OpenBackup(source)
			if err != nil {
				return err
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), note)
			}
			var status backupStatus
			var isIncomplete bool
			opened.Data.Read(func(v state.View) {
				status.Revision, isIncomplete = v.Revision(), state.Browse(v, nil).IsAnyIncomplete()
				status.Index, status.Term = v.Index()
			})
			if isIncomplete {
				return status.incompleteError()
			}
			var from client.Client
			from.UseHandler(admin.New(opened))
			if err := status.readContent(cmd.Context(), &from); err != nil {
				return err
			}
			return output.Print(cmd.OutOrStdout(), status, status.print)
		},
	}
	output.Add(cmd.Flags())
	tool.AddKeyFlag(cmd.Flags(), &keyFile)
	cmd.Flags().BoolVar(&skipsHashCheck, "skip-hash-check", false, "Accept an okapi backup whose digests differ.")
	return cmd
}

// readContent counts the keys and znodes, and finds the last change.
func (s *backupStatus) readContent(ctx context.Context, from *client.Client) (err error) {
	for name, count := range map[string]*int64{"key:": &s.Keys, "/": &s.Znodes} {
		var whole api.Usage // The last line is the sum of all.
		usage := client.Lines(ctx, from, "usage?"+url.Values{"name": {name}, "depth": {"1"}}.Encode(), nil, func(u *api.Usage) error { whole = *u; return nil })
		*count, s.Bytes = whole.Items, s.Bytes+whole.Bytes
		log := client.Lines(ctx, from, "log?"+url.Values{"name": {name}, "recursive": {"true"}, "limit": {"1"}, "values": {"false"}}.Encode(),
			nil, func(c *api.Change) error {
				if c.Time.After(s.Changed) {
					s.Changed = c.Time
				}
				return nil
			})
		err = cmp.Or(err, usage, log)
	}
	return err
}

// incompleteError says how a backup with a partial copy ranks. It may have the newest of the cluster's own data.
func (s *backupStatus) incompleteError() error {
	return fmt.Errorf("the backup can be restored, but its copy of the followed server is incomplete. It has the cluster's own data. "+
		"Last Raft entry: term %d, index %d", s.Term, s.Index)
}

// print prints the status for people.
func (s *backupStatus) print(out io.Writer) error {
	last := ""
	if s.Revision > 0 {
		last = fmt.Sprintf("; last change: revision %d", s.Revision)
	}
	if !s.Changed.IsZero() {
		last += " at " + s.Changed.Local().Format(time.DateTime)
	}
	if s.Index > 0 {
		last += fmt.Sprintf("\nlast Raft entry: term %d, index %d", s.Term, s.Index)
	}
	_, err := fmt.Fprintf(out, "%d keys and %d znodes with %s of values%s\n", s.Keys, s.Znodes, tool.Megabytes(s.Bytes), last)
	return err
}
