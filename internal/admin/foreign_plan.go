package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// foreignJob reads the items of a job from a Foreign, and gives them to a plan.
type foreignJob struct {
	Foreign

	asked    *api.Job
	job      job.Job
	moment   moment
	plan     *plan.Plan
	revision int64 // the revision that is read; 0 for now
	found    bool  // the job has an item
}

func (j *foreignJob) makePlan(ctx context.Context) error {
	j.plan.Undo, j.plan.SkipsForbidden, j.plan.Restores = undoOf(&j.job, j.asked), true, j.job.Kind == job.Restore
	j.plan.HidesKinds = true
	err := j.chooseRevision(ctx)
	switch {
	case err != nil:
	case len(j.asked.Undo) > 0:
		err = j.undo(ctx)
	case j.job.Kind == job.Restore:
		err = j.eachPair(ctx, j.job.Subtree, j.restore)
	case j.job.Kind == job.Remove:
		err = j.remove(ctx)
	default:
		err = j.copy(ctx)
	}
	if err == nil && !j.found {
		err = Unreadable(state.KeyNotFound, j.asked.Name)
	}
	if err != nil {
		return err
	}
	return j.plan.End()
}

// chooseRevision finds out which revision the job reads.
func (j *foreignJob) chooseRevision(ctx context.Context) (err error) {
	if j.History != nil && !j.asked.Name.Node() { // A linearizable read makes a member catch up, also if it is denied.
		if _, err := j.Item(ctx, api.Name{Key: "\x00"}, 0); err != nil && !isCode(err, "key-not-found", api.CodePermissionDenied) {
			return err
		}
	}
	if len(j.asked.Undo) > 0 {
		j.moment.before = j.asked.Undo[0].First
	}
	switch {
	case j.job.To != "" && j.asked.Before > 0:
		j.plan.Resumes, j.revision = true, int64(j.asked.Before)-1
		if _, err := j.Item(ctx, j.asked.Name, j.revision); isCode(err, "compacted") {
			marker, _ := j.Item(ctx, api.UnfinishedCopyName(j.asked.To), 0) // Without it, the first error holds.
			if !isMarkerOf(marker.Data, j.asked) {
				return err
			}
			j.revision = 0 // It goes on with what is there now.
		}
	case j.job.Kind == job.Restore:
		if j.revision, err = j.revisionOf(j.moment); err == nil {
			_, err = j.Item(ctx, j.asked.Name, j.revision)
		}
		if IsAbsent(err) {
			err = nil
		}
	case j.History != nil:
		j.revision, err = j.History.Revision(ctx)
	}
	j.plan.Sums.From = uint64(j.revision) + 1
	return err
}

// isCode reports whether an error is a problem with one of these codes.
func isCode(err error, codes ...string) bool {
	refused, is := errors.AsType[problemError](err)
	return is && slices.Contains(codes, refused.problem.Code)
}

// IsAbsent reports whether an error says that an item does not exist.
func IsAbsent(err error) bool { return isCode(err, "no-node", "key-not-found") }

// checkTarget returns an error if the destination of a copy or move is not free, or the source is an unfinished copy.
func (j *foreignJob) checkTarget(ctx context.Context, asked *api.Job) error {
	source := api.UnfinishedCopyName(asked.Name)
	if _, err := j.Item(ctx, source, 0); err == nil {
		return Refuse(http.StatusConflict, "unfinished-copy",
			fmt.Sprintf("%v is an unfinished copy: give the command that makes it again, or remove %v to take it as it is", asked.Name, source))
	}
	taken := false
	err := j.Items(ctx, Walk{Scope: state.Scope{Node: asked.To.Node(), Below: j.job.To, Self: true}}, func(*state.Item) bool {
		taken = true
		return false
	})
	switch parent := j.job.To[:strings.LastIndexByte(j.job.To, '/')+1]; {
	case taken:
		return problemError{http.StatusConflict, Problem{
			Code:  "node-exists",
			Name:  &asked.To,
			Error: fmt.Sprintf("%v exists already: name a place that is free", asked.To),
		}}
	case err != nil && !IsAbsent(err):
		return err
	case asked.To.Node() && parent != "/":
		_, err := j.Item(ctx, api.Name{Path: strings.TrimSuffix(parent, "/")}, 0)
		return err
	}
	return nil
}

// eachPair calls fn for the items of the job, each with the present one at the destination. Either may be nil.
func (j *foreignJob) eachPair(ctx context.Context, to state.Subtree, fn func(it, have *api.Item) error) (err error) {
	wire := func(it *state.Item) *api.Item {
		if it == nil {
			return nil
		}
		return new(wireItem(it, true))
	}
	failed := j.readPairs(ctx, itemsAt{j.job.Subtree, j.revision}, itemsAt{to, 0}, j.job.Target, func(it, have *state.Item) bool {
		j.found, err = true, fn(wire(it), wire(have))
		return err == nil
	})
	return cmp.Or(failed, err)
}

func (j *foreignJob) remove(ctx context.Context) (err error) {
	failed := j.readItems(ctx, itemsAt{j.job.Subtree, j.revision}, func(it *state.Item) bool {
		if j.found = true; nameOf(it).Path != "/" && !nameOf(it).IsReserved() {
			err = j.plan.Remove(new(wireItem(it, false)))
		}
		return err == nil
	})
	return cmp.Or(failed, err)
}

// copy plans a copy or a move. What an earlier job has copied stays as it is.
func (j *foreignJob) copy(ctx context.Context) error {
	if !j.plan.Resumes {
		if err := j.checkTarget(ctx, j.asked); err != nil {
			return err
		}
	}
	to := j.job.Subtree
	if to.Name = j.job.To; to.Deep {
		j.plan.Marker = &api.UnfinishedCopy{From: j.asked.Name, To: j.asked.To, Before: j.plan.Sums.From, HistoryID: j.HistoryID()}
	}
	present, stop := j.presentNames(ctx)
	defer stop()
	return j.eachPair(ctx, to, func(it, have *api.Item) error {
		if it == nil || it.Name.IsReserved() || api.NameOf(to.Name, to.Node).Contains(it.Name) { // It belongs to the copy itself.
			return nil
		}
		name := api.NameOf(j.job.Target(it.Name.Path+it.Name.Key), to.Node)
		if j.job.Kind == job.Copy {
			return j.plan.Copy(it, name, have)
		}
		if j.plan.Resumes && j.revision > 0 && !present(it.Name.Key) { // The earlier run has moved it.
			return nil
		}
		return j.plan.Move(it, name, have)
	})
}

// presentNames returns a function that reports whether a key of the job may exist now. Ask it in the order of the keys.
func (j *foreignJob) presentNames(ctx context.Context) (mayExist func(key string) bool, stop func()) {
	var failed error
	next, stop := iter.Pull(func(yield func(string) bool) {
		failed = j.Items(ctx, Walk{Scope: state.Scope{Below: j.job.Subtree.Name, Self: true}}, func(it *state.Item) bool { return yield(it.Name) })
	})
	at, more := "", true
	return func(key string) bool {
		for more && at < key {
			at, more = next()
		}
		return at == key || failed != nil
	}, stop
}

// restore plans that a key becomes what it was.
func (j *foreignJob) restore(was, is *api.Item) error {
	switch {
	case was != nil && is != nil && was.HasValueOf(is) && was.Owner == is.Owner:
		return nil
	case was != nil:
		return j.plan.Make(was, is)
	case is.IsOwned():
		return j.plan.Skip(plan.Skipped(is.Name, job.Skipped{Why: job.Ephemeral}))
	}
	return j.plan.Remove(is)
}
