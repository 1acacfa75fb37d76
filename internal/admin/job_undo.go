package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// undoNamesMax limits the names of api.Edit.Continues. Each costs a walk through the change log.
const undoNamesMax = 4

func (d handlers) newestChange() (seq uint64) {
	d.data.Read(func(v state.View) { seq = v.Seq() })
	return seq
}

// pinChange is newestChange for changesOf. All later changes stay in memory until release.
func (d handlers) pinChange() (seq uint64, release func()) {
	d.data.Read(func(v state.View) { seq, release = v.Seq(), d.data.PinView(v.Seq(), nil) })
	return seq, release
}

// acknowledgedChange is pinChange after catching up. A member that is behind would take an earlier, equal write for
// that of an Edit.
func (d handlers) acknowledgedChange(ctx context.Context) (seq uint64, release func()) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = d.data.ReadIndex(ctx) // The Edit reports a missing leader or source itself.
	return d.pinChange()
}

// changesOf returns the changes of an Edit that was proposed after the change since. They also get the changes of
// others since the earlier steps, if those concern other items. That keeps an undo short. earlier may be nil.
func (d handlers) changesOf(caller *command.Caller, c *command.Edit, since uint64, earlier *api.Undo) (changes []api.Span) {
	last := uint64(0)
	if earlier != nil && len(earlier.Changes) > 0 {
		last = earlier.Changes[len(earlier.Changes)-1].Last
	}
	d.data.Read(func(v state.View) {
		for _, s := range v.ChangesOf(c, since) {
			isTouched := func(name api.Name) bool {
				within := state.Subtree{Name: name.Path + name.Key, Node: name.Node(), Deep: earlier.Recursive}
				return !state.Browse(v, caller).IsUntouched(within, state.Span{First: last + 1, Last: s.First - 1})
			}
			if earlier != nil && last > 0 && last < s.First && !slices.ContainsFunc(earlier.Names, isTouched) {
				s.First = last + 1
			}
			changes, last = append(changes, api.Span(s)), s.Last
		}
	})
	return changes
}

// undoOf returns the names that a job changes. The source of a move comes first, so that its undo never leaves an item
// without a copy.
func undoOf(j *job.Job, asked *api.Job) api.Undo {
	u := api.Undo{Recursive: j.Subtree.Deep, Moved: j.Kind == job.Move}
	if j.Kind != job.Copy {
		u.Names = append(u.Names, asked.Name)
	}
	if j.To != "" {
		u.Names = append(u.Names, asked.To)
	}
	return u
}

// coverParents widens the undo of a restore to the missing parents, which it creates.
func coverParents(u *api.Undo, now state.Browser) {
	for top := &u.Names[0]; len(top.Path) > 1; top.Path, u.Recursive = state.ParentOf(top.Path), true {
		if _, code := now.Item(state.ParentOf(top.Path), true); code != state.NoNode {
			return
		}
	}
}

// pinUndo makes the job an undo of changes, and pins the state that its plan has seen. If that is not in memory, it
// takes the present one: the spans still limit what changes.
func (e *jobRun) pinUndo(changes []api.Span) (release func()) {
	for _, s := range changes {
		e.job.Spans = append(e.job.Spans, state.Span(s))
	}
	e.data.Read(func(v state.View) {
		e.job.SeenSeq = v.Seq()
		if seen, code := state.Browse(v, &e.caller).After(e.asOf.seq, e.job.Subtree.Node); e.asOf.seq > 0 && code == state.OK {
			e.job.SeenSeq = seen.Seq()
		}
		release = e.data.PinView(e.job.SeenSeq, nil)
	})
	return release
}

// checkPlan returns an error if a plan would now differ from what was confirmed. It can if a znode was opened to the
// caller, or if the state that an undo has seen was compacted.
func (e *jobRun) checkPlan(ctx context.Context, asked *api.Job) *problemError {
	mayGrow := len(asked.Undo) > 0 && e.job.SeenSeq != e.asOf.seq
	e.data.Read(func(v state.View) { mayGrow = mayGrow || state.Browse(v, nil).HasNewACLs(e.asOf.seq) })
	if asked.Plan == "" || !mayGrow {
		return nil
	}
	dry := *e
	dry.job.DryRun, dry.onStep = true, func(*job.Plan, *job.Step) bool { return true }
	refused := dry.eachPart(ctx, asked)
	if dry.release(); refused == nil && (dry.earlier.Changes() > e.total || e.confirmed != 0 && dry.checksum != e.confirmed) {
		return &problemError{http.StatusConflict, Problem{Code: "changed", Error: "the items have changed since the plan: give the same command again"}}
	}
	return refused
}

// checkUndo returns an error unless the Undo of a request is possible.
func checkUndo(kind job.Kind, asked *api.Job) error {
	if len(asked.Undo) > 0 && (kind != job.Restore || asked.Moment != api.Moment{} || asked.AsOf > 0) {
		return errors.New("undo is only for a restore, and replaces its moment")
	}
	last := uint64(0)
	for _, s := range asked.Undo {
		if s.First <= last || s.Last < s.First {
			return errors.New("undo: want the numbers of changes in ascending order")
		}
		last = s.Last
	}
	return nil
}
