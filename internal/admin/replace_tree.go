package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// ReplaceResult is the result of Replace.
type ReplaceResult struct {
	job.Sums
	// Undo has the changes that Replace has made and not rolled back. It is valid after an error too.
	Undo api.Undo
	// Examples are some znodes that were left as they are, with the reasons.
	Examples []string
}

// examplesMax is the largest number of Examples.
const examplesMax = 20

// Replace changes all znodes to those of another machine, for a caller: their values, access lists and kinds. It leaves
// ephemeral znodes, and znodes that others change at the same time.
//
// If it cannot finish, it reverts its own changes. The error says whether this has worked.
func Replace(ctx context.Context, data Data, caller command.Caller, from state.View) (done ReplaceResult, err error) {
	top := api.Name{Path: "/"}
	e := jobRun{handlers: handlers{data: data}, caller: caller, query: query{name: top, text: top.Path}}
	e.job = job.Job{
		Kind:      job.Restore,
		Subtree:   state.Subtree{Name: top.Path, Node: true, Deep: true},
		StepBytes: jobStepBytes,
		Source:    func(now state.Browser) state.Browser { return now.OfMachine(from) },
	}
	e.undo = undoOf(&e.job, &api.Job{Name: top})
	var steps []api.Span
	e.onStep = func(_ *job.Plan, step *job.Step) bool {
		steps, e.untold = append(steps, e.untold...), nil
		for _, l := range step.Skipped {
			if len(done.Examples) < examplesMax {
				done.Examples = append(done.Examples, telemetry.Line(l.Name)+": "+l.Text())
			}
		}
		return true
	}
	if refused := e.catchUp(ctx); refused != nil {
		return done, fmt.Errorf("nothing was changed: %s", refused.problem.Error)
	}
	if path := inaccessibleZnode(data, &caller, from); path != "" {
		return done, fmt.Errorf("nothing was changed: "+
			"the ACL that %s is to have forbids you something, so you could not fill it or take it back; a superuser can", telemetry.Line(path))
	}
	release := e.beginAt()
	defer release()
	// The job continues even if the caller has gone, because a half of it would be the worst result.
	ctx = context.WithoutCancel(ctx)
	p := job.New(e.job)
	refused := e.steps(ctx, p, true)
	if done.Sums, done.Undo = p.Sums, e.undo; refused == nil {
		return done, nil
	}
	why := errors.New(refused.problem.Error)
	switch code := refused.problem.Code; {
	case code == api.CodeTimeout, code == api.CodeUnknownOutcome: // The last step may still be committed.
		return done, fmt.Errorf("the outcome of the last step is unknown, so send the snapshot again: %w", why)
	case p.Steps == 0 && len(done.Undo.Changes) == 0:
		return done, fmt.Errorf("nothing was changed: %w", why)
	}
	if failed := e.rollBack(ctx, steps); failed != nil {
		return done, fmt.Errorf("some znodes were changed (%w), and the rollback has failed (%s)", why, failed.problem.Error)
	}
	return ReplaceResult{}, fmt.Errorf("the restore was rolled back, except for znodes that others have changed: %w", why)
}

// inaccessibleZnode returns a znode of another machine whose access list does not let the caller do everything, or ""
// if there is none. Such a znode could stop the job in the middle, and then the caller could not remove it again.
func inaccessibleZnode(data Data, caller *command.Caller, from state.View) (path string) {
	data.Read(func(v state.View) {
		from.Yield = v.Yield
		var last *command.ACL // Neighbours usually share a list.
		from.Znodes(func(name string, z *state.Znode) {
			if path != "" || z.Owner != 0 || len(z.ACL) == 0 || &z.ACL[0] == last || strings.HasPrefix(name+"/", "/zookeeper/") {
				return
			}
			if last = &z.ACL[0]; !v.AllowsAll(caller, z.ACL) {
				path = name
			}
		})
	})
	return path
}

// beginAt lets the job begin at the current state, which is pinned until release is called.
func (e *jobRun) beginAt() (release func()) {
	e.data.Read(func(v state.View) { e.job.BeginSeq, release = v.Seq(), e.data.PinView(v.Seq(), nil) })
	return release
}

// rollBack undoes the steps of the job, whose beginning must be pinned. It keeps what others have written. It takes
// the last step first, because the old and the new values may not fit into the quota together.
func (e *jobRun) rollBack(ctx context.Context, steps []api.Span) *problemError {
	defer e.pinUndo(steps)()
	e.undo.Changes, e.job.Source, e.job.Parents = nil, nil, map[string]bool{}
	for _, s := range slices.Backward(e.job.Spans) {
		e.job.SourceSeq, e.job.BeginSeq = s.First-1, s.Last
		if refused := e.steps(ctx, job.New(e.job), false); refused != nil {
			return refused
		}
	}
	return nil
}
