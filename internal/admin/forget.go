package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// forget removes the earlier values of a znode or key from the history.
func (d handlers) forget(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	var f api.Forget
	if !decode(w, r, &f) {
		return
	}
	if f.Name == (api.Name{}) && !f.Recursive {
		answerBadRequest(w, errors.New("the request has no name"))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	c, done, refusal := d.planForget(ctx, f)
	if refusal == nil && !f.DryRun {
		done.Index, refusal = d.proposeForget(ctx, caller, c)
	}
	if refusal != nil {
		answer(w, refusal.status, refusal.problem)
		return
	}
	answer(w, http.StatusOK, done)
}

// planForget returns the command for a request, and what it will do. It never looks at a stale state, which may lack
// the change that has replaced the value.
func (d handlers) planForget(ctx context.Context, f api.Forget) (c *command.Forget, out api.Forgotten, _ *problemError) {
	if err := d.data.ReadIndex(ctx); err != nil {
		return nil, out, &problemError{http.StatusServiceUnavailable, notCurrent(err)}
	}
	if old := oldMembers(ctx, d.data, command.LevelFollowing); old != nil {
		return nil, out, old
	}
	item := state.Subtree{Name: f.Name.Path + f.Name.Key, Node: f.Name.Node(), Deep: f.Recursive}
	plan, code := state.ForgetPlan{}, state.OK
	d.data.Read(func(v state.View) {
		if code = v.MayForget(); code == state.OK {
			plan, code = v.PlanForget(item)
		}
	})
	if code != state.OK {
		return nil, out, refusedForget(code)
	}
	if out = (api.Forgotten{InMemory: plan.Floor > 0, Present: plan.Present}); plan.ChangedMS > 0 {
		out.Replaced = time.UnixMilli(plan.ChangedMS).UTC()
	}
	return &command.Forget{Node: item.Node, Floor: plan.Floor, Name: item.Name, Deep: item.Deep}, out, nil
}

// proposeForget proposes the command, and returns the entry at which the history ends afterwards.
func (d handlers) proposeForget(ctx context.Context, caller command.Caller, c *command.Forget) (index uint64, _ *problemError) {
	result, err := d.data.Propose(ctx, caller, c)
	switch {
	case err != nil && command.OutcomeOf(err).MayHaveTakenEffect():
		return 0, &problemError{http.StatusServiceUnavailable, Problem{
			Code:  api.CodeUnknownOutcome,
			Error: fmt.Sprintf("the history may or may not be forgotten (%v): try again", err),
		}}
	case err != nil:
		return 0, &problemError{http.StatusServiceUnavailable, Problem{Code: api.CodeNotDone, Error: "nothing was forgotten: " + err.Error()}}
	case result.Code != state.OK:
		return 0, refusedForget(result.Code)
	}
	d.data.Read(func(v state.View) { index = v.HistoryEnd() })
	return index, nil
}

// refusedForget returns the error for a Forget that the cluster refuses.
func refusedForget(code state.Code) *problemError {
	status, text := http.StatusConflict, "the cluster refused it: "+code.String()
	switch code {
	case state.FollowsZooKeeper:
		text = "the cluster follows a ZooKeeper, and needs its history for that: try again after okapi follow finish"
	case state.FollowsEtcd:
		text = "the cluster follows an etcd or gives its keys back, and needs its history for that: try again after okapi follow finish"
	case state.TreeConflict:
		status, text = http.StatusBadRequest, "this key is a znode: name it by its path"
	case state.PermissionDenied:
		status, text = http.StatusForbidden, "only a user with the role root may do this"
	}
	return &problemError{status, Problem{Code: strings.ReplaceAll(code.String(), " ", "-"), Error: "nothing was forgotten: " + text}}
}
