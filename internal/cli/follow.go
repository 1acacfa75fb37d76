package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

const followLong = `follow runs a server beside a ZooKeeper or an etcd, and keeps its data equal to the data there. Following changes
nothing there, and needs no restart. With --follow-read-only, clients of okapi cannot write there either. When you are
ready, this cluster takes over.

A ZooKeeper:

1. okapi follow check zk1:2888,zk2:2888,zk3:2888       says whether okapi can follow it, and with which flags.
2. okapi follow zookeeper zk1:2888,zk2:2888,zk3:2888   copies the znodes, and follows all changes.
3. okapi follow status                                 says how far the copy is.
4. okapi follow finish zookeeper                       takes over, when its clients have moved to okapi or you have stopped it.

To be able to go back to the ZooKeeper, let its old servers follow okapi:

5. okapi follow back                                   prints what they need in their zoo.cfg.
6. okapi follow undo zookeeper                         gives the znodes back to them.
   okapi follow forget                                 ends the way back, after you have stopped them.

An etcd:

1. okapi follow check https://10.0.0.1:2379            says whether okapi can follow it, and with which flags.
2. okapi follow etcd https://10.0.0.1:2379             copies the keys, and follows all changes.
3. okapi follow status                                 says how far the copy is.
4. okapi follow finish etcd                            stops the writes at the etcd, and takes over.
5. okapi follow undo etcd                              gives the keys back to the etcd, if you want to go back.

A ZooKeeper of one server has no port for other servers. Name its dataDir instead, such as /var/lib/zookeeper: okapi
reads the files there. On the machine of a server, its zoo.cfg is enough: it names the servers, or the folders of a
single one.
`

func followCommand(p Program, errs io.Writer) *cobra.Command {
	root := &cobra.Command{Use: "follow", Short: "Follow a ZooKeeper or an etcd that you run today, and take over from it", Long: followLong, RunE: chooseCommand}
	root.AddCommand(
		followCheckCommand(p), followZooKeeperCommand(p, errs), followEtcdCommand(p, errs),
		followStatusCommand(errs), followFinishCommand(errs), followBackCommand(errs), followUndoCommand(errs), followForgetCommand(errs), followResumeCommand(errs),
	)
	return root
}

func followCheckCommand(p Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check SERVER,SERVER…", Short: "Say whether okapi can follow a ZooKeeper or an etcd, and with which flags",
		Long: "check connects to each server once, and changes nothing there. Name the servers of a ZooKeeper with the first port of\n" +
			"their server lines, such as zk1:2888. For a ZooKeeper of one server, name its dataDir, such as /var/lib/zookeeper. For an\n" +
			"etcd, name its client URLs, such as https://10.0.0.1:2379.",
		RunE: func(cmd *cobra.Command, args []string) error {
			flags := given(cmd.Flags())
			servers := strings.Join(args, ",")
			switch {
			case servers == "":
				return errors.New("name the servers of the ZooKeeper, such as zk1:2888,zk2:2888,zk3:2888, or the client URLs of the etcd, such as https://10.0.0.1:2379")
			case strings.Contains(servers, "://"):
				flags[followEtcdFlag] = servers
			default:
				flags[followFlag] = servers
			}
			cfg, err := config.Load(config.Inputs{Flags: flags, Environment: config.Variables(os.Environ()), ReadFile: os.ReadFile})
			if err != nil {
				return err
			}
			return p.CheckFollowed(cmd.Context(), &cfg, cmd.OutOrStdout())
		},
	}
	settings := pflag.NewFlagSet("", pflag.ContinueOnError)
	addSettings(settings)
	settings.VisitAll(func(f *pflag.Flag) {
		if strings.HasPrefix(f.Name, followFlag+"-") || strings.HasPrefix(f.Name, followEtcdFlag+"-") { // how to connect
			cmd.Flags().AddFlag(f)
		}
	})
	return cmd
}

// The flags of serve that name what to follow.
const (
	followFlag     = "follow-zookeeper"
	followEtcdFlag = "follow-etcd"
)

func followStatusCommand(errs io.Writer) *cobra.Command {
	t := &memberTool{errs: errs}
	cmd := t.command("status", "Say which ZooKeeper and which etcd the cluster follows, and how far it is", 0, func(ctx context.Context, _ []string) error {
		now, err := t.following(ctx, http.MethodGet, nil)
		if err != nil {
			return err
		}
		return t.printFollowing(&now)
	})
	t.addFlags(cmd.Flags())
	return cmd
}

func followResumeCommand(errs io.Writer) *cobra.Command {
	resume := func(use, short, source string) *cobra.Command {
		t := &memberTool{errs: errs}
		cmd := t.command(use, short, 0, func(ctx context.Context, _ []string) error {
			now, err := t.following(ctx, http.MethodPost, api.FollowChange{Action: "resume", Source: source})
			if err != nil {
				return err
			}
			return t.printAnswer(&now, "okapi compares the source with its own data again: see okapi follow status.")
		})
		t.addFlags(cmd.Flags())
		return cmd
	}
	cmd := resume("resume", "Clear the verdict about a source that was restored, or that was written to after a cutover", "")
	cmd.AddCommand(resume("zookeeper", "Clear the verdict about the ZooKeeper", sourceZooKeeper), resume("etcd", "Clear the verdict about the etcd", sourceEtcd))
	return cmd
}

// printAnswer prints a line for people, or the answer itself in another format.
func (t *memberTool) printAnswer(now *api.Following, line string) error {
	return t.output.Print(t.out, now, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, line)
		return err
	})
}

var errNoServers = errors.New("name the servers of the ZooKeeper, such as zk1:2888,zk2:2888,zk3:2888, or the dataDir of a single one, such as /var/lib/zookeeper")

// followZooKeeperCommand runs a member, as serve does.
func followZooKeeperCommand(p Program, errs io.Writer) *cobra.Command {
	cmd := serveCommand(p, errs)
	cmd.Use, cmd.SuggestFor = "zookeeper SERVER,SERVER…", nil
	cmd.Short = "Run a server that copies the znodes of a ZooKeeper, and follows its changes"
	cmd.Long = "This command runs a member, with the flags of okapi serve. Name the servers of the ZooKeeper with the first port of their\n" +
		"server lines, such as zk1:2888. Clients can read and write here: okapi sends their writes to the ZooKeeper.\n\n" +
		"For a ZooKeeper of one server, name its dataDir instead, such as /var/lib/zookeeper, and its dataLogDir if it has one. Also\n" +
		"name the address where clients connect to it, if that is not localhost:2181. okapi only reads the files there, and clients\n" +
		"can only read here until it takes over."
	runWithFollowed(cmd, followFlag, errNoServers)
	return cmd
}

// following sends a request to the leader, which follows the ZooKeeper.
func (t *memberTool) following(ctx context.Context, method string, body any) (now api.Following, err error) {
	err = t.askLeader(ctx, method, "follow", body, &now)
	return now, err
}

// printFollowing prints a line for each source.
func (t *memberTool) printFollowing(now *api.Following) error {
	return t.output.Print(t.out, now, func(out io.Writer) error {
		_, err := io.WriteString(out, followingLines(now))
		return err
	})
}

func followingLines(now *api.Following) string {
	var text strings.Builder
	if now.Etcd != nil {
		fmt.Fprintln(&text, followingEtcdText(now.Etcd)+cutoverText(now.Etcd.Cutover))
	}
	if now.Etcd == nil || now.Phase+now.Problem != "" || now.NotEmpty || len(now.Servers) > 0 {
		fmt.Fprintln(&text, followingText(now)+cutoverText(now.Cutover))
	}
	text.WriteString(observersText(now.Observers))
	text.WriteString(refusedText(now.Refused))
	return text.String()
}

func followingText(now *api.Following) string {
	from, problem, server := telemetry.Line(strings.Join(now.Servers, ",")), telemetry.Line(now.Problem), telemetry.Line(now.Server)
	switch {
	case now.Unstopped && !now.Rejected:
		return "has replaced the ZooKeeper of " + from + ", which still runs, without clients: stop it"
	case now.Phase == "giving back":
		return "gives its znodes back to the ZooKeeper of " + from
	case now.Phase == "" && from != "" && server == "":
		return strings.TrimSuffix("has replaced the ZooKeeper of "+from+": "+problem, ": ")
	case now.Phase != "following" && server != "":
		return "copies the znodes of " + server
	case now.Phase == "copying" && problem != "":
		return "has only a part of the znodes, and does not follow yet: " + problem
	case now.Phase != "following" && problem != "":
		return "does not follow yet: " + problem
	case now.Phase == "starting":
		return "is about to follow the ZooKeeper of " + from
	case now.NotEmpty:
		return "follows no ZooKeeper, because clients have written znodes here: only a cluster without znodes can begin to follow. Start one with another --data-dir"
	case now.Phase == "":
		return "follows no ZooKeeper"
	case server == "" && problem == "":
		return fmt.Sprintf("has the znodes of %s up to zxid %s, and is about to connect again", from, now.Zxid)
	case server == "" || problem != "":
		return fmt.Sprintf("has the znodes of %s up to zxid %s, but gets nothing new: %s", from, now.Zxid, problem)
	case now.CatchingUp:
		return fmt.Sprintf("catches up with %s, from zxid %s on", server, now.Zxid)
	case now.BehindMS >= api.SourceSilenceMS:
		return fmt.Sprintf("follows %s, which has been silent for %d s", server, now.BehindMS/1000)
	case now.Differs != "":
		return fmt.Sprintf("follows %s, but some znodes differ since zxid %s", server, now.Differs)
	case now.Missing > 0:
		return fmt.Sprintf("follows %s, %d transactions behind", server, now.Missing)
	}
	text := fmt.Sprintf("follows %s, equal at zxid %s, %.1f s ago", server, now.Zxid, float64(now.BehindMS)/1000)
	if now.ReadOnly {
		text += "; clients can only read here"
	}
	if now.Unreached != "" {
		text += "; no such ZooKeeper answers at " + telemetry.Line(now.Unreached) + ": name the address where its clients connect, or okapi cannot take over"
	}
	if now.Clients != nil {
		text += fmt.Sprintf("; clients at the ZooKeeper itself: %d", *now.Clients)
	}
	return text
}
