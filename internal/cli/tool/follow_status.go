package tool

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// FollowCommands returns the commands under "okapi follow" that ask a cluster.
func FollowCommands(errs io.Writer) []*cobra.Command {
	return []*cobra.Command{
		followStatusCommand(errs), followFinishCommand(errs), followBackCommand(errs),
		followUndoCommand(errs), followForgetCommand(errs), followResumeCommand(errs),
	}
}

func followStatusCommand(errs io.Writer) *cobra.Command {
	t := &memberTool{errs: errs}
	cmd := t.command("status", "Show which ZooKeeper and etcd the cluster follows, and its progress", 0, func(ctx context.Context, _ []string) error {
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
			var text strings.Builder
			for _, cleared := range now.Warnings {
				fmt.Fprintln(&text, telemetry.Quoted(cleared))
			}
			return t.printAnswer(&now, text.String()+"okapi compares the source with its own data again: see okapi follow status.")
		})
		t.addFlags(cmd.Flags())
		return cmd
	}
	cmd := resume("resume", "Clear a stored problem with the source: a restore, a copy that differs, or writes after a cutover", "")
	cmd.Long = `resume clears a problem that okapi has stored about the ZooKeeper or etcd that it
follows or has replaced (the source). resume can discard writes, so first read
the problem in okapi follow status, and run okapi snapshot save FILE.
Each run clears one problem, and prints which.

  - If the source was restored, okapi checks it again, and follows if it can.
  - If the copy differs from a ZooKeeper, okapi overwrites the copy. If it finds
    signs of a restore, it keeps the copy, and stops following and forwarding.
  - If clients wrote at the source after a cutover, okapi ignores these writes.

If a ZooKeeper was restored, each side can have writes that the other lacks. See
"Verifying a copy of ZooKeeper" on the manual's page "Imported and followed data".`
	cmd.AddCommand(resume("zookeeper", "Clear the stored problem with the ZooKeeper", sourceZooKeeper),
		resume("etcd", "Clear the stored problem with the etcd, or end a rollback to an etcd that is lost", sourceEtcd))
	return cmd
}

// printAnswer prints a line for people, or the answer itself in another format.
func (t *memberTool) printAnswer(now *api.Following, line string) error {
	return t.output.Print(t.out, now, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, line)
		return err
	})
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
	if now.Differs != "" {
		text.WriteString("the copy differs: see okapi follow finish zookeeper --dry-run\n")
	}
	if now.LeftEnsemble {
		text.WriteString("that server has left an ensemble, which may have later writes: see okapi follow finish zookeeper --dry-run\n")
	}
	text.WriteString(observersText(now.Observers))
	text.WriteString(refusedText(now.Refused))
	return text.String()
}

func followingText(now *api.Following) string {
	from, problem, server := telemetry.Line(strings.Join(now.Servers, ",")), telemetry.Line(now.Problem), telemetry.Line(now.Server)
	switch {
	case now.Unstopped && !now.Rejected && from != "":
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
		return "follows no ZooKeeper, because clients have written znodes here: " +
			"only a cluster without znodes can begin to follow. Keep this data directory. " +
			"After a cutover, remove --follow-zookeeper. To follow, start a second cluster"
	case now.Phase == "":
		return "follows no ZooKeeper or etcd"
	case server == "" && problem == "":
		return fmt.Sprintf("has the znodes of %s up to zxid %s, and is about to connect again", from, now.Zxid)
	case server == "" || problem != "":
		return fmt.Sprintf("has the znodes of %s up to zxid %s, but gets nothing new: %s", from, now.Zxid, problem)
	case now.CatchingUp:
		return fmt.Sprintf("catches up with %s, from zxid %s on", server, now.Zxid)
	case now.BehindMS >= api.SourceSilenceMS:
		return describeLag(server, now.BehindMS)
	case now.Differs != "":
		return fmt.Sprintf("follows %s, but some znodes differ since zxid %s", server, now.Differs)
	case now.LeftEnsemble:
		return fmt.Sprintf("follows %s, but may lack writes", server)
	case now.Unlogged != "":
		return fmt.Sprintf("follows %s, but may lack writes up to zxid %s: see okapi follow finish zookeeper --dry-run", server, now.Unlogged)
	case now.AwaitsComparison():
		return fmt.Sprintf("follows %s at zxid %s, and verifies its copy: if that lasts, see okapi follow finish zookeeper --dry-run", server, now.Zxid)
	case now.Missing > 0:
		return fmt.Sprintf("follows %s, %d transactions behind", server, now.Missing)
	}
	text := fmt.Sprintf("follows %s, equal at zxid %s, %.1f s ago", server, now.Zxid, float64(now.BehindMS)/1000)
	if now.ReadOnly {
		text += "; clients can only read here"
	}
	if now.Unverified {
		text += "; not verified: okapi follow finish zookeeper --dry-run compares all znodes"
	}
	if now.Unreached != "" {
		text += "; no such ZooKeeper answers at " + telemetry.Line(now.Unreached) + ": name the address where its clients connect, or okapi cannot take over"
	}
	if now.Clients != nil {
		text += fmt.Sprintf("; clients at the ZooKeeper itself: %d", *now.Clients)
	}
	return text
}

func describeLag(server string, ms int64) string {
	return fmt.Sprintf("follows %s, which has been silent for %d s, or okapi is that far behind", server, ms/1000)
}
