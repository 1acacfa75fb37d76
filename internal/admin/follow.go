package admin

import (
	"context"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Follower follows a ZooKeeper or an etcd for the cluster.
type Follower interface {
	// Describe returns which ZooKeeper the cluster follows, and how far the copy is.
	Describe() api.Following
	// Inspect is Describe with what the ZooKeeper itself says, such as its number of clients. Call it at the leader.
	Inspect(ctx context.Context) api.Following
	// Change does the finish, undo or forget of a valid request, and waits for the result. The error is for operators.
	Change(ctx context.Context, c api.FollowChange) (warnings []string, err error)
	// Resume clears a stored verdict about a source, or about either one, and says which.
	Resume(ctx context.Context, source string) (cleared []string, err error)
	// Rehearse returns the risks of a cutover from a source, or why it would be refused.
	Rehearse(ctx context.Context, source string) (warnings []string, err error)
}

// followOperations has the names of the actions in the audit log. A rehearsal changes nothing, and has none.
var followOperations = map[string]string{
	"finish":   "finishFollowing",
	"undo":     "undoFollowing",
	"forget":   "forgetFollowed",
	"resume":   "resumeFollowing",
	"rehearse": "",
}

func (d handlers) following(w http.ResponseWriter, r *http.Request, _ command.Caller) {
	if d.requireLeader(w) {
		answer(w, http.StatusOK, d.follower.Inspect(r.Context()))
	}
}

func (d handlers) changeFollowing(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	var c api.FollowChange
	if !decode(w, r, &c) {
		return
	}
	operation, known := followOperations[c.Action]
	switch {
	case c.Action == "forget":
	case !known || c.Source != "" && c.Source != "zookeeper" && c.Source != "etcd":
		answerBadRequest(w, fmt.Errorf("action %q with source %q: want forget, or finish, undo, rehearse or resume with zookeeper or etcd",
			telemetry.Short(c.Action), telemetry.Short(c.Source)))
		return
	case c.Source == "etcd":
		operation += "Etcd"
	}
	if !d.requireLeader(w) {
		return
	}
	var warnings []string
	var err error
	ctx := context.WithoutCancel(r.Context()) // The audit log needs the outcome, also if the client has gone.
	switch c.Action {
	case "rehearse":
		warnings, err = d.follower.Rehearse(r.Context(), c.Source)
	case "resume":
		warnings, err = d.follower.Resume(ctx, c.Source)
		d.audit(caller, err, "operation", operation)
	default:
		warnings, err = d.follower.Change(ctx, c)
		d.audit(caller, err, "operation", operation)
	}
	if err != nil {
		answer(w, http.StatusConflict, Problem{Error: err.Error(), Code: api.CodeFollows})
		return
	}
	now := d.follower.Describe()
	now.Warnings = warnings
	answer(w, http.StatusOK, now)
}

// requireLeader reports whether this member leads the cluster. If not, it answers the request with an error that names
// the leader.
func (d handlers) requireLeader(w http.ResponseWriter) bool {
	m := d.cluster.Describe()
	if m.Leader != m.AnsweredBy {
		answer(w, http.StatusConflict, notLeader(m))
	}
	return m.Leader == m.AnsweredBy
}
