package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// The number of a change means another change at another cluster, and after a restore or a takeover. So each printed
// command with such a number names its history.

// withHistoryID adds the flag to the arguments of a printed command.
func withHistoryID(words []string, at *client.Client) []string {
	if id := at.HistoryID(); id != "" {
		return append(words, "--history-id", id)
	}
	return words
}

func (j *job) addHistoryID() {
	j.confirm.cmd.Flags().StringVar(&j.historyID, "history-id", "",
		"With --before: refuse if the cluster has another history, as after a restore from a backup.")
}

var errNoHistoryID = errors.New("nothing was changed: this server is too old to confirm the history id: " +
	"check that it is the right cluster, and name only upgraded members in --endpoints")

var errHistoryIDUnused = errors.New("--history-id does not go with --from, --delete or a copy between contexts")

// isOtherHistory reports whether an id is given, and is not that of the server that has answered.
func (s *session) isOtherHistory(id string) bool { return id != "" && id != s.HistoryID() }

// planInHistory makes a dry run, and checks --history-id.
func (j *job) planInHistory(ctx context.Context, request api.Job) (*jobPlan, error) {
	p, err := j.makePlan(ctx, j.path, request)
	return p, j.checkHistory(err)
}

// checkHistory checks --history-id after a dry run that has ended with err.
func (j *job) checkHistory(err error) error {
	switch {
	case !j.isOtherHistory(j.historyID):
		return err
	case j.HistoryID() == "":
		return cmp.Or(err, errNoHistoryID)
	}
	return fmt.Errorf("nothing was changed: this command is for the history %s, but the cluster has %s. "+
		"It is another cluster, or was restored or taken over since: check the endpoints, or find the change with okapi log",
		telemetry.Quoted(j.historyID), telemetry.Quoted(j.HistoryID()))
}
