package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// followEtcdCommand runs a member, as serve does.
func followEtcdCommand(p Program, errs io.Writer) *cobra.Command {
	cmd := serveCommand(p, errs)
	cmd.Use, cmd.SuggestFor = "etcd URL,URL…", nil
	cmd.Short = "Run a server that copies the keys of an etcd, and follows its changes"
	cmd.Long = "This command runs a member, with the flags of okapi serve. Name the client URLs of the etcd, such as https://10.0.0.1:2379.\n" +
		"--follow-etcd-cacert, --follow-etcd-cert and --follow-etcd-key are the files that etcdctl gets with --cacert, --cert and --key."
	runWithFollowed(cmd, followEtcdFlag, errors.New("name the client URLs of the etcd, such as https://10.0.0.1:2379"))
	return cmd
}

// runWithFollowed makes the arguments of a command the value of a flag.
func runWithFollowed(cmd *cobra.Command, flag string, missing error) {
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return missing
		}
		return nil
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmd.Flags().Set(flag, strings.Join(args, ",")); err != nil {
			return err
		}
		return run(cmd, nil)
	}
}

// finishedEtcdText says that the cluster has taken over from an etcd.
func finishedEtcdText(now *api.FollowingEtcd) string {
	return fmt.Sprintf("The keys belong to this cluster now, at revision %d. The etcd has taken no writes for %v: give its clients the addresses of okapi now, or stop it.",
		now.Revision, time.Duration(now.PausedMS)*time.Millisecond)
}

func followingEtcdText(now *api.FollowingEtcd) string {
	from, problem, server := telemetry.Line(strings.Join(now.Servers, ",")), telemetry.Line(now.Problem), telemetry.Line(now.Server)
	switch {
	case now.Phase == "giving back":
		return "gives its keys back to the etcd of " + from
	case now.Phase == "" && from != "" && server == "":
		return strings.TrimSuffix("has replaced the etcd of "+from+": "+problem, ": ")
	case now.Phase != "following" && server != "":
		return "copies the keys of " + server
	case now.Phase == "copying" && problem != "":
		return "has only a part of the keys, and does not follow yet: " + problem
	case now.Phase != "following" && problem != "":
		return "does not follow yet: " + problem
	case now.Phase == "starting":
		return "is about to follow the etcd of " + from
	case now.NotEmpty:
		return "follows no etcd, because clients have written keys here: only a cluster without keys can begin to follow. Start one with another --data-dir"
	case now.Phase == "":
		return "follows no etcd"
	case server == "" && problem == "":
		return fmt.Sprintf("has the keys of %s up to revision %d, and is about to connect again", from, now.Revision)
	case server == "":
		return fmt.Sprintf("has the keys of %s up to revision %d, but gets nothing new: %s", from, now.Revision, problem)
	case problem != "":
		return fmt.Sprintf("has the keys of %s up to revision %d, but %s", server, now.Revision, problem)
	case now.CatchingUp:
		return fmt.Sprintf("catches up with %s, from revision %d on", server, now.Revision)
	case now.BehindMS >= api.SourceSilenceMS:
		return fmt.Sprintf("follows %s, which has been silent for %d s", server, now.BehindMS/1000)
	case now.Missing > 0:
		return fmt.Sprintf("follows %s, %d revisions behind", server, now.Missing)
	}
	text := fmt.Sprintf("follows %s, equal at revision %d, %.1f s ago", server, now.Revision, float64(now.BehindMS)/1000)
	if now.ReadOnly {
		text += "; clients can only read here"
	}
	return text
}
