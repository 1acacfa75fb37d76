package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// undoPrinter prints the command that takes back a change.
type undoPrinter struct {
	cmd *cobra.Command
	out io.Writer
	// at is the changed cluster. context is its name, unless the flags of cmd select it.
	at      *client.Client
	context string
}

func (p undoPrinter) print(ctx context.Context, done *outcome) {
	u := &done.Undo
	if len(u.Changes) == 0 {
		if done.Created+done.Removed > 0 && !p.at.IsForeign() {
			fmt.Fprintln(p.out, "the member has not named these changes: okapi log shows them, and okapi restore --before takes them back")
		}
		return
	}
	query := new(readFlags).query(u.Names[0], "values", "false", "before", strconv.FormatUint(u.Changes[0].First, 10))
	if done.Steps > 0 && !done.isUncertain && codeOf(p.at.Get(ctx, "item", query, new(api.Item))) == "compacted" {
		fmt.Fprintln(p.out, "this was more than the cluster remembers: only a backup can bring it back")
		return
	}
	text, limit := commandText(p.cmd, undoWords(u, p.at)...), ""
	if p.context != "" {
		text = wordsText(p.cmd.Root().Name(), append(undoWords(u, p.at), "--context", p.context)...)
	}
	if p.at.IsForeign() {
		limit = ", until the etcd compacts its history"
	}
	fmt.Fprintf(p.out, "to undo this%s: %s\n", limit, text)
	if done.LacksUndo {
		fmt.Fprintln(p.out, "that leaves out steps that the member has not named: okapi log -r shows them, and okapi restore --before takes them back")
	}
	if done.isUncertain {
		fmt.Fprintln(p.out, "that leaves out the last step: if okapi log -r shows it, restore it first")
	}
}

// undoWords returns the arguments of an undo at a cluster.
func undoWords(u *api.Undo, at *client.Client) []string { return withHistoryID(u.Args(), at) }

// parseUndo returns the changes that the flags of undoWords name.
func parseUndo(before, through uint64, except []string) ([]api.Span, error) {
	if before == 0 || through < before {
		return nil, errors.New("an undo needs --before and --through: the numbers of its first and last change")
	}
	spans := []api.Span{{First: before, Last: through}}
	for _, text := range except {
		var gap api.Span
		last := &spans[len(spans)-1]
		if _, err := fmt.Sscanf(text+"\n", "%d-%d\n", &gap.First, &gap.Last); err != nil ||
			gap.First <= last.First || gap.Last < gap.First || gap.Last >= through {
			return nil, fmt.Errorf("--except %s: want ascending ranges between --before and --through, such as 12-15,20-20", telemetry.Quoted(text))
		}
		last.Last = gap.First - 1
		spans = append(spans, api.Span{First: gap.Last + 1, Last: through})
	}
	return spans, nil
}

// outcomeOf returns the outcome of a single edit of these items.
func outcomeOf(done *api.EditResult, names ...api.Name) *outcome {
	o := new(outcome)
	o.Undo.Names, o.Removed = names, len(names)
	o.Undo.Add(done.Changes...)
	return o
}
