package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// backupCommand is "okapi backup".
func backupCommand(p Program) *cobra.Command {
	root := &cobra.Command{
		Use:   "backup",
		Short: "Save, list, test and restore backups",
		Long: "Members with --backup-to write snapshots and the Raft log to S3 or to a directory. list and verify read that destination (PLACE), and " +
			"need no cluster.\n\n" +
			"To restore to a point in time: okapi backup restore PLACE --at TIME. To save one backup now: okapi backup save FILE.",
		RunE: chooseCommand,
	}
	root.AddCommand(backupListCommand(), tool.WithReport(backupVerifyCommand()), backupKeyCommand())
	root.AddCommand(snapshotCommands(p)...)
	return root
}

// openPlace opens the place that the arguments name. Without one, it is that of the members' variable.
func openPlace(cmd *cobra.Command, args []string, keyFile string) (backup.Place, error) {
	location := cmp.Or(append(args, os.Getenv("OKAPI_BACKUP_TO"))...)
	if location == "" || len(args) > 1 {
		return backup.Place{}, fmt.Errorf("%s takes 1 destination, such as s3://BUCKET/PREFIX or a directory, but got %d: see %[1]s --help",
			cmd.CommandPath(), len(args))
	}
	return backup.Open(client.ExpandHome(location), keyFile)
}

// seriesReport is what "okapi backup list" says of the backups of one cluster.
type seriesReport struct {
	Place     string        `json:"place"`
	Ranges    []rangeReport `json:"ranges"`
	Snapshots int           `json:"snapshots"`
	Files     int           `json:"files"`
	Encrypted int           `json:"encrypted_files"`
	Unusable  int           `json:"unusable_files"`
	Bytes     int64         `json:"bytes"`
	Verified  time.Time     `json:"verified,omitzero"`
}

// rangeReport is a time in which every moment can be restored.
type rangeReport struct {
	From momentReport `json:"from"`
	To   momentReport `json:"to"`
}

// momentReport is the end of a file.
type momentReport struct {
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`
	Zxid     int64     `json:"zxid"`
}

func reportMoment(f backup.File) momentReport { return momentReport{f.Time(), f.Revision, f.Zxid} }

func backupListCommand() *cobra.Command {
	var output tool.OutputFlag
	cmd := &cobra.Command{
		Use:     "list PLACE",
		Aliases: []string{"ls"},
		Short:   "Show which points in time can be restored",
		Example: "  okapi backup list s3://backups/okapi",
		RunE: func(cmd *cobra.Command, args []string) error {
			defer tool.ShowElapsed(cmd)()
			place, err := openPlace(cmd, args, "")
			if err = cmp.Or(err, output.Check()); err != nil {
				return err
			}
			all, err := place.List(cmd.Context())
			if err != nil {
				return err
			}
			reports := make([]seriesReport, len(all))
			for i, l := range all {
				reports[i] = seriesReport{
					Place:     l.String(),
					Snapshots: l.Snapshots,
					Files:     l.Files,
					Encrypted: l.Encrypted,
					Unusable:  l.Unusable,
					Bytes:     l.Bytes,
					Verified:  l.Verified,
				}
				for _, r := range l.Ranges {
					reports[i].Ranges = append(reports[i].Ranges, rangeReport{reportMoment(r.From), reportMoment(r.To)})
				}
			}
			return output.Print(cmd.OutOrStdout(), reports, func(out io.Writer) error { return printSeries(out, all) })
		},
	}
	output.Add(cmd.Flags())
	tool.AddKeyFlag(cmd.Flags(), new(string)) // A listing needs no key, but scripts give all commands the same flags.
	return cmd
}

// printSeries prints what series have, for people.
func printSeries(out io.Writer, all []backup.Listing) (err error) {
	for _, l := range all {
		fmt.Fprintf(out, "%s\n", l.Series)
		for _, r := range l.Ranges {
			if r.From == r.To {
				fmt.Fprintf(out, "  the moment        %s\n", backup.Describe(r.From.Point))
				continue
			}
			fmt.Fprintf(out, "  every moment from %s\n                 to %s\n", backup.Describe(r.From.Point), backup.Describe(r.To.Point))
		}
		if l.Unusable > 0 {
			fmt.Fprintf(out, "  warning: the log has a gap there, so %d later files cannot be used\n", l.Unusable)
		}
		tested := "not tested by a member yet"
		if !l.Verified.IsZero() {
			tested = "last tested at " + l.Verified.Format(time.RFC3339)
		}
		_, err = fmt.Fprintf(out, "  snapshots: %d, files: %d, encrypted: %d, size: %s; %s\n",
			l.Snapshots, l.Files, l.Encrypted, tool.Megabytes(l.Bytes), tested)
	}
	return err
}

func backupVerifyCommand() *cobra.Command {
	keyFile, isAll := "", false
	cmd := &cobra.Command{
		Use:   "verify PLACE",
		Short: "Restore the newest backup in memory, and compare its digests",
		Long: "verify loads the newest snapshot and applies the Raft log after it. After each file, the data must have the digest that the cluster " +
			"had. It writes nothing. If PLACE has the backups of several clusters, it tests those of the latest cluster. The leader tests its own " +
			"backups once a day.",
		Example: "  okapi backup verify s3://backups/okapi --backup-key-file backup.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			place, err := openPlace(cmd, args, keyFile)
			if err != nil {
				return err
			}
			if isAll {
				return verifyAll(cmd.Context(), place, cmd.OutOrStdout())
			}
			return verify(cmd.Context(), place, cmd.OutOrStdout())
		},
	}
	tool.AddKeyFlag(cmd.Flags(), &keyFile)
	cmd.Flags().BoolVar(&isAll, "all", false, "Test every snapshot and the log after it, also those of earlier clusters.")
	return cmd
}

// verifyAll tests every moment that a place offers.
func verifyAll(ctx context.Context, place backup.Place, out io.Writer) error {
	all, err := place.List(ctx)
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		newest, failed := all[i].VerifyAll(ctx, 0)
		if all[i].Unusable > 0 {
			failed = errors.Join(failed, fmt.Errorf("%s lacks the log after %s", all[i].Series, backup.Describe(all[i].End().Point)))
		}
		if err = errors.Join(err, failed); failed == nil {
			fmt.Fprintf(out, "%s is intact at every moment that okapi backup list shows\n", all[i].Series)
			for _, warning := range boot.WarnIncomplete(newest) {
				fmt.Fprintln(out, warning)
			}
		}
		if doubt := all[i].Doubt(ctx); doubt != "" {
			fmt.Fprintln(out, doubt)
		}
	}
	return cmp.Or(ctx.Err(), err, place.VerifySnapshots(ctx))
}

// verify tests the series with the newest change.
func verify(ctx context.Context, place backup.Place, out io.Writer) error {
	all, err := place.List(ctx)
	if err != nil {
		return err
	}
	newest := slices.MaxFunc(all, func(a, b backup.Listing) int { return cmp.Compare(a.End().TimeMS, b.End().TimeMS) })
	r, err := newest.Restore(ctx, backup.Target{}, 0)
	if err != nil {
		return err
	}
	if len(r.Skipped) > 0 {
		return fmt.Errorf("%w\nan older snapshot and the log still give the newest moment", errors.Join(r.Skipped...))
	}
	if len(all) > 1 {
		fmt.Fprintf(out, "%s has the backups of %d clusters, and only the newest are tested: okapi backup list shows all\n", place.Location, len(all))
	}
	if doubt := newest.Doubt(ctx); doubt != "" {
		fmt.Fprintln(out, doubt)
	}
	for _, warning := range boot.WarnIncomplete(r.Machine) {
		fmt.Fprintln(out, warning)
	}
	_, err = fmt.Fprintf(out, "%s is intact up to %s: the newest snapshot and the log after it gave the digests that the cluster had (files: "+
		"%d). Older files were not read: --all reads them\n", newest.Series, backup.Describe(r.Point), r.Files)
	return err
}

func backupKeyCommand() *cobra.Command {
	return tool.WithResult(&cobra.Command{
		Use:   "key",
		Short: "Print a new key for --backup-key-file",
		Long: "key prints a new key in the format of age. Give the same file to all members. " +
			"Keep a copy elsewhere: without it, nobody can restore the backups.",
		Example: "  (umask 077; okapi backup key >> backup.key)",
		Args:    cobra.NoArgs,
	}, func() (any, string, error) {
		text, err := bucket.NewKey()
		return map[string]string{"key": text}, text, err
	})
}
