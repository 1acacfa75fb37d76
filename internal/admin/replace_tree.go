package admin

import (
	"context"
	"errors"
	"fmt"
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
	// Before is the number of the first change that Replace may have made. Right before it, the znodes were as before.
	Before uint64
	// Examples are some znodes that were left as they are, with the reasons.
	Examples []string
}

// examplesMax is the largest number of Examples.
const examplesMax = 20

// Replace changes all znodes to those of another machine, for a caller: their values, access lists and kinds. It leaves
// ephemeral znodes, and znodes that others change at the same time.
//
// If it cannot finish, it changes the znodes back. The error says whether this has worked.
func Replace(ctx context.Context, data Data, caller command.Caller, from state.View) (done ReplaceResult, err error) {
	top := api.Name{Path: "/"}
	e := jobRun{handlers: handlers{data: data}, caller: caller, query: query{name: top, text: top.Path}}
	e.job = job.Job{
		Kind:      job.Restore,
		Subtree:   state.Subtree{Name: top.Path, Node: true, Deep: true},
		StepBytes: jobStepBytes,
		Source:    func(now state.Browser) state.Browser { return now.OfMachine(from) },
	}
	e.onStep = func(_ *job.Plan, step *job.Step) bool {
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
	before := e.job.BeginSeq
	// The job continues even if the caller has gone, because a half of it would be the worst result.
	ctx = context.WithoutCancel(ctx)
	p := job.New(e.job)
	refused := e.steps(ctx, p, true)
	if done.Sums, done.Before = p.Sums, before+1; refused == nil {
		return done, nil
	}
	if why := errors.New(refused.problem.Error); p.Steps == 0 {
		return done, fmt.Errorf("nothing was changed: %w", why)
	} else if failed := e.rollBack(ctx, before); failed != nil {
		return done, fmt.Errorf(`some znodes were changed (%w), and could not be brought back (%s): "okapi restore -r / --before %d" tries it again`,
			why, failed.problem.Error, before+1)
	} else {
		return done, fmt.Errorf("all znodes are what they were before: %w", why)
	}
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

// rollBack changes the items back to a sequence number, which must be pinned.
func (e *jobRun) rollBack(ctx context.Context, then uint64) *problemError {
	defer e.beginAt()()
	e.job.SourceSeq, e.job.Source = then, nil
	return e.steps(ctx, job.New(e.job), false)
}
