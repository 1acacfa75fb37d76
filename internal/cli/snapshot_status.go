package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/tool"
)

// backupStatus says what a backup has.
type backupStatus struct {
	Keys   int64 `json:"keys"`
	Znodes int64 `json:"znodes"`
	// Bytes is the size of all values.
	Bytes int64 `json:"bytes"`
	// Revision is that of the last change, and Changed its time. They are zero if the backup does not know them.
	Revision int64     `json:"revision"`
	Changed  time.Time `json:"changed,omitzero"`
}

// backupStatusCommand is "okapi snapshot status".
func backupStatusCommand() *cobra.Command {
	var output tool.OutputFlag
	keyFile := ""
	cmd := &cobra.Command{
		Use:   "status BACKUP",
		Short: "Check a backup, and show its size and time",
		Long: "status reads a whole backup, of any kind that okapi snapshot restore accepts. It fails if the backup is damaged. To look into it, use " +
			"--from BACKUP with commands such as okapi ls.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("%s takes 1 backup, but got %d: see %[1]s --help", cmd.CommandPath(), len(args))
			}
			if err := output.Check(); err != nil {
				return err
			}
			defer tool.ShowElapsed(cmd)()
			members, notes, err := tool.ProgramOf(cmd).OpenBackup(tool.Backup{Name: client.ExpandHome(args[0]), KeyFile: keyFile})
			if err != nil {
				return err
			}
			for _, note := range notes {
				fmt.Fprintln(cmd.ErrOrStderr(), note)
			}
			var from client.Client
			from.UseHandler(members)
			status, err := readBackupStatus(cmd.Context(), &from)
			if err != nil {
				return err
			}
			return output.Print(cmd.OutOrStdout(), status, status.print)
		},
	}
	output.Add(cmd.Flags())
	tool.AddKeyFlag(cmd.Flags(), &keyFile)
	return cmd
}

func readBackupStatus(ctx context.Context, from *client.Client) (s backupStatus, err error) {
	for name, count := range map[string]*int64{"key:": &s.Keys, "/": &s.Znodes} {
		var whole api.Usage // The last line is the sum of all.
		usage := client.Lines(ctx, from, "usage?"+url.Values{"name": {name}, "depth": {"1"}}.Encode(), nil, func(u *api.Usage) error { whole = *u; return nil })
		*count, s.Bytes = whole.Items, s.Bytes+whole.Bytes
		log := client.Lines(ctx, from, "log?"+url.Values{"name": {name}, "recursive": {"true"}, "limit": {"1"}, "values": {"false"}}.Encode(),
			nil, func(c *api.Change) error {
				if c.Revision > s.Revision {
					s.Revision, s.Changed = c.Revision, c.Time
				}
				return nil
			})
		err = cmp.Or(err, usage, log)
	}
	return s, err
}

// print prints the status for people.
func (s backupStatus) print(out io.Writer) error {
	last := ""
	if s.Revision > 0 {
		last = fmt.Sprintf("; last change: revision %d", s.Revision)
	}
	if !s.Changed.IsZero() {
		last += " at " + s.Changed.Local().Format(time.DateTime)
	}
	_, err := fmt.Fprintf(out, "%d keys and %d znodes with %s of values%s\n", s.Keys, s.Znodes, tool.Megabytes(s.Bytes), last)
	return err
}
