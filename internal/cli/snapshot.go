package cli

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
)

// snapshotCommand is "okapi snapshot".
func snapshotCommand(p Program) *cobra.Command {
	root := &cobra.Command{
		Use:   "snapshot",
		Short: "Back up a cluster, restore a backup, or move data to ZooKeeper",
		RunE:  chooseCommand,
	}
	root.AddCommand(snapshotCommands(p)...)
	return root
}

// snapshotCommands are below both okapi snapshot, where users of etcdctl look for them, and okapi backup.
func snapshotCommands(p Program) []*cobra.Command {
	return []*cobra.Command{tool.SaveCommand(), tool.WithReport(restoreCommand(p)), backupStatusCommand(p), tool.WithReport(exportCommand(p))}
}

func exportCommand(p Program) *cobra.Command {
	var from config.Backup
	var moment targetFlags
	forEtcd := false
	cmd := &cobra.Command{
		Use:   "export BACKUP DATADIR",
		Short: "Make a dataDir for ZooKeeper, or a snapshot for etcd, from a backup",
		Long: "export makes a new dataDir for ZooKeeper 3.5 to 3.9. It has all znodes with their data, ACLs and Stat, but not the keys of etcd " +
			"clients. With --etcd it writes a file for etcdutl snapshot restore instead, with the keys and without znodes.\n\n" +
			"BACKUP is a file from \"okapi snapshot save\", the destination of --backup-to, or the data directory of a stopped member.",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) != 2 {
				return fmt.Errorf("%s takes 2 arguments, a backup and a new directory, but got %d: see %s --help",
					cmd.CommandPath(), len(args), cmd.CommandPath())
			}
			if from.Target, err = moment.target(time.Now()); err != nil {
				return err
			}
			if from.Path = client.ExpandHome(args[0]); forEtcd {
				return p.ExportEtcd(from, client.ExpandHome(args[1]), cmd.OutOrStdout())
			}
			return p.Export(from, client.ExpandHome(args[1]), cmd.OutOrStdout())
		},
	}
	moment.add(cmd.Flags())
	tool.AddKeyFlag(cmd.Flags(), &from.KeyFile)
	cmd.Flags().BoolVar(&forEtcd, "etcd", false, "Write a snapshot for etcd to the file DATADIR.")
	return cmd
}

// restoreFlags are the flags that the help of the command shows: they identify the member. The command accepts all
// other flags of okapi serve too, so that its whole command line can be used.
var restoreFlags = [...]string{
	"name", "data-dir", "initial-cluster", "initial-observers", "initial-cluster-token", "initial-advertise-peer-urls", "tree-prefix", "backup-key-file",
}

func restoreCommand(p Program) *cobra.Command {
	var from config.Backup
	var moment targetFlags
	compacted := false
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Make a data directory from a backup",
		Long: "restore makes a data directory for a member of a new cluster. BACKUP is one of these:\n\n" +
			"- the destination of --backup-to, such as s3://BUCKET/PREFIX: everything, at a point in time that okapi backup list shows (--at, --rev, " +
			"--zxid);\n" +
			"- a file from \"okapi snapshot save\": everything;\n" +
			"- a file from \"etcdctl snapshot save\", of etcd 3.4 to 3.7 or okapi: keys with their revisions and history, leases, users and roles, " +
			"but no znodes and sessions;\n" +
			"- the data directory of a stopped member, or a copy of it: everything;\n" +
			"- the dataDir of ZooKeeper 3.4 to 3.9, or a copy of it: znodes and sessions.\n\n" +
			"Run it for each member, with the same backup. The flags below must have the values with which you will start the member.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("%s takes 1 backup, but got %d: see %s --help", cmd.CommandPath(), len(args), cmd.CommandPath())
			}
			if compacted != (from.BumpRevision > 0) || from.BumpRevision < 0 {
				return errors.New("--bump-revision and --mark-compacted belong together: give both, with a number above 0, or none")
			}
			in := inputsOf(cmd)
			in.IsOffline = true
			cfg, err := config.Load(in)
			if err != nil {
				return err
			}
			if from.Target, err = moment.target(time.Now()); err != nil {
				return err
			}
			from.Path = client.ExpandHome(args[0])
			return p.Restore(cfg, from, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	addSettings(flags)
	flags.VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(restoreFlags[:], f.Name) })
	moment.add(flags)
	flags.StringVar(&from.ZooKeeperLogDir, "zookeeper-log-dir", "", "ZooKeeper's dataLogDir, if it has one.")
	flags.BoolVar(&from.SkipHashCheck, "skip-hash-check", false,
		"Accept a file without a hash, such as etcd's member/snap/db, or okapi backups whose digests differ.")
	flags.Int64Var(&from.BumpRevision, "bump-revision", 0,
		"Add this to the revision, so that clients never see an old revision again with other data. Needs --mark-compacted.")
	flags.BoolVar(&compacted, "mark-compacted", false, "Compact all history, so that old watches end. Needs --bump-revision.")
	return cmd
}
