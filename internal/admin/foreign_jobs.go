package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
)

// foreignJobs serves the jobs for a Foreign. This process plans them, and keeps the plans of dry runs.
type foreignJobs struct {
	Foreign

	running runningJobs

	mu    sync.Mutex
	plans []keptPlan // the oldest first
}

// keptPlan is the result of a dry run. Only the same job may apply it.
type keptPlan struct {
	*plan.Plan
	job job.Job
}

// Beyond these limits, the oldest plans are dropped. A console makes plans that nobody confirms.
const plansMax, planBytesMax = 10_000, 1 << 30

// handler returns the handler for a kind of jobs.
func (h *foreignJobs) handler(kind job.Kind) serve {
	return func(w http.ResponseWriter, r *http.Request, _ command.Caller) {
		var asked api.Job
		if !decode(w, r, &asked) {
			return
		}
		var checked jobRun
		if err := checked.read(kind, &asked); err != nil {
			answerBadRequest(w, err)
			return
		}
		if asked.AsOf > 0 {
			answer(w, http.StatusNotImplemented, Problem{Code: api.CodeNotOkapi, Error: "only an okapi server knows as_of"})
			return
		}
		ctx, done := h.running.add(r.Context(), asked.ID)
		defer done()
		out := newLines(w)
		j := &foreignJob{Foreign: h.Foreign, job: checked.job, moment: checked.moment, asked: &asked}
		if err := h.run(ctx, j, func(line *api.JobLine) error { return sendLine(out, line) }); !errors.Is(err, plan.ErrStopped) {
			out.failForeign(err)
		}
	}
}

func (h *foreignJobs) run(ctx context.Context, j *foreignJob, report plan.Reporter) (err error) {
	switch {
	case j.asked.DryRun:
		j.plan = plan.New(report)
		j.plan.Sums.Plan = rand.Text()
		if err = j.makePlan(ctx); err == nil {
			h.keep(keptPlan{j.plan, j.job})
			return nil
		}
	case j.asked.Plan == "":
		j.plan = plan.New(func(*api.JobLine) error { return nil })
		err = j.makePlan(ctx)
	default:
		if j.plan = h.take(j.asked.Plan, &j.job); j.plan == nil {
			return Refuse(http.StatusConflict, "changed",
				"nothing was changed, because this plan was applied, is too old, or is for another job: make a new one")
		}
	}
	defer j.plan.Close()
	if err != nil {
		return err
	}
	return j.plan.Apply(ctx, foreignServer{h.Foreign}, report)
}

func (h *foreignJobs) keep(p keptPlan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	bytes := int64(0)
	for _, old := range h.plans {
		bytes += old.Bytes()
	}
	for len(h.plans) >= plansMax || bytes > planBytesMax {
		bytes -= h.plans[0].Bytes()
		h.plans[0].Close()
		h.plans = slices.Delete(h.plans, 0, 1)
	}
	h.plans = append(h.plans, p)
}

// take returns a plan once, and then nil.
func (h *foreignJobs) take(name string, j *job.Job) (p *plan.Plan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.IndexFunc(h.plans, func(k keptPlan) bool {
		return k.Sums.Plan == name && k.job.Kind == j.Kind && k.job.Subtree == j.Subtree && k.job.To == j.To
	}); i >= 0 {
		p = h.plans[i].Plan
		h.plans = slices.Delete(h.plans, i, i+1)
	}
	return p
}

// sendLine sends a line without values, as a member does.
func sendLine(out *lines, line *api.JobLine) error {
	if d := line.Change; d != nil {
		d.Was, d.Is = withoutValue(d.Was), withoutValue(d.Is)
	}
	if !out.send(line) {
		return context.Canceled
	}
	if line.Progress != nil {
		out.flush()
	}
	return nil
}

func withoutValue(it *api.Item) *api.Item {
	if it != nil {
		it = new(*it)
		it.Value = api.Value{}
	}
	return it
}

// foreignServer implements plan.Server.
type foreignServer struct{ Foreign }

// Edit implements plan.Server. The numbers of changes are revisions.
func (f foreignServer) Edit(ctx context.Context, e *api.Edit) (done api.EditResult, _ Problem, _ error) {
	c, err := editCommand(e)
	if err != nil {
		return done, Problem{}, Refuse(http.StatusBadRequest, api.CodeBadRequest, err.Error())
	}
	if done.Revision, err = f.Foreign.Edit(ctx, c); err != nil {
		return done, foreignProblem(err).problem, err
	}
	if done.Revision > 0 && slices.ContainsFunc(c.Items, surelyWrites) { // Otherwise the revision may be another client's.
		done.Before = uint64(done.Revision)
		done.Changes = []api.Span{{First: done.Before, Last: done.Before}}
	}
	return done, Problem{}, nil
}

func surelyWrites(it command.EditItem) bool {
	if it.Remove {
		return it.If == command.IfPresent || it.If == command.IfUnchanged
	}
	return !it.KeepData && it.If != command.IfMissing
}

// Find implements plan.Server.
func (f foreignServer) Find(ctx context.Context, name api.Name) (*api.Item, error) {
	it, err := f.Item(ctx, name, 0)
	if IsAbsent(err) {
		return nil, nil
	}
	if isCode(err, "no-auth") {
		return &api.Item{Name: name, Denied: true}, nil
	}
	return new(wireItem(&it, false)), err
}
