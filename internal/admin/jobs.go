package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// job runs a long request in steps, and reports the progress. It ends when the client has gone. The same request
// continues from there.
func (d handlers) job(kind job.Kind, running *runningJobs) serve {
	return func(w http.ResponseWriter, r *http.Request, caller command.Caller) {
		var asked api.Job
		if !decode(w, r, &asked) {
			return
		}
		e := jobRun{handlers: d, caller: caller, out: newLines(w), release: func() {}}
		e.onStep = e.tell
		if err := cmp.Or(e.read(kind, &asked), e.readPlan(&asked)); err != nil {
			answerBadRequest(w, err)
			return
		}
		ctx, done := running.add(r.Context(), asked.ID)
		defer done()
		defer func() { e.release() }()
		refused := e.catchUp(ctx)
		if refused == nil {
			refused = e.runParts(ctx, &asked)
		}
		if refused != nil {
			e.out.fail(refused.status, refused.problem)
		}
	}
}

// jobRun is one job that is running.
type jobRun struct {
	handlers
	caller command.Caller
	out    *lines
	query  query // the item of the job
	// moment is that of the source, and asOf that of the items to change.
	moment, asOf moment
	job          job.Job
	release      func() // releases the pinned views

	unfinished unfinished
	// onStep is called after each step. It returns false if nobody needs the rest.
	onStep func(p *job.Plan, step *job.Step) bool

	// undo has the changes so far, and untold those of the last step.
	undo   api.Undo
	untold []api.Span
	// earlier is what the earlier parts of an undo have done. partsLeft more follow this one.
	earlier   api.Progress
	partsLeft int

	// checksum is that of the changes of a dry run, and confirmed that of the plan in the request, or 0.
	checksum, confirmed uint32

	total    int   // the number of changes
	revision int64 // after the last step
	// timeouts counts the steps that have timed out since the last result.
	timeouts int
}

// stepTimeoutsMax ends a job whose writes get no answer, although reads do.
const stepTimeoutsMax = 3

// read checks and converts the request.
func (e *jobRun) read(kind job.Kind, asked *api.Job) (err error) {
	name := asked.Name
	if e.moment, err = momentOf(asked.Moment, time.Now()); err != nil {
		return err
	}
	e.query = query{name: name, text: name.Path + name.Key}
	e.job = job.Job{
		Kind: kind, Subtree: state.Subtree{Name: e.query.text, Node: name.Node(), Deep: asked.Recursive || kind == job.Move},
		To: asked.To.Path + asked.To.Key, StepBytes: jobStepBytes, DryRun: asked.DryRun,
	}
	goes := kind == job.Copy || kind == job.Move
	switch to := &e.job.To; {
	case name.IsReserved(), asked.To.IsReserved():
		return errors.New("what is below /zookeeper says what the cluster is, and cannot be changed so")
	case kind == job.Restore && asked.Moment == api.Moment{} && len(asked.Undo) == 0:
		return errors.New("a restore needs the moment that it brings back")
	case goes && asked.AsOf > 0:
		return errors.New("as_of is only for a restore or a removal")
	case goes && asked.To == api.Name{}:
		return errors.New("to is missing")
	case goes && asked.To.Node() != name.Node():
		return errors.New("a znode goes to the path of a znode, and a key to a key")
	case kind == job.Move && name.Contains(asked.To):
		return fmt.Errorf("%v cannot be moved to a place below itself", name)
	case goes && !name.Node() && (name.Key == "" || strings.HasSuffix(name.Key, "/")) && !strings.HasSuffix(*to, "/"):
		*to += "/"
	}
	e.undo, e.asOf = undoOf(&e.job, asked), moment{seq: asked.AsOf}
	return checkUndo(kind, asked)
}

// jobStepBytes is how much one step writes. Other writers wait for that time.
const jobStepBytes = 512 << 10

// catchUp waits until the member has everything that was acknowledged before. It gives up after the same time as a
// request for a single change.
func (e *jobRun) catchUp(ctx context.Context) *problemError {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := e.data.ReadIndex(ctx); err != nil {
		return &problemError{http.StatusServiceUnavailable, Problem{
			Code:  api.CodeTimeout,
			Error: notCurrent(err).Error + ", then ask again, and it goes on where it was",
		}}
	}
	if e.job.Subtree.Node {
		if refused := e.awaitFollowed(ctx, e.caller, e.job.Subtree.Name); refused != nil {
			return refused
		}
	}
	return oldMembers(ctx, e.data, command.LevelEdits)
}

// ErrCopyBehind is in an error of Data.Propose if the copy cannot catch up with the followed ZooKeeper: that is
// unreachable or rejected.
var ErrCopyBehind = errors.New("the copy of the followed ZooKeeper may be behind")

// awaitFollowed lets the copy catch up with a followed ZooKeeper, by an Edit that changes nothing. Otherwise a plan
// would lack acknowledged writes. If writes are refused on purpose or for lack of space, it does not wait.
func (d handlers) awaitFollowed(ctx context.Context, caller command.Caller, path string) *problemError {
	var now state.Following
	if d.data.Read(func(v state.View) { now = v.Following() }); !now.IsCopy() {
		return nil
	}
	nothing := &command.Edit{Items: []command.EditItem{{Node: true, Name: path, KeepData: true, If: command.IfPresent}}}
	for ctx.Err() == nil {
		_, err := d.data.Propose(ctx, caller, nothing)
		if errors.Is(err, ErrCopyBehind) {
			return &problemError{http.StatusServiceUnavailable, Problem{Code: api.CodeNotDone, Error: err.Error()}}
		}
		if err == nil || errors.Is(err, command.Denied) || errors.Is(err, command.DiskFull) {
			return nil
		}
		if !errors.Is(err, command.NoLeader) {
			break
		}
	}
	return editWithoutResult(fmt.Errorf("okapi cannot reach a leader of the followed ZooKeeper: %w", command.NotDone))
}

// runParts runs the job. An undo is a restore for each of its spans, from the last to the first.
func (e *jobRun) runParts(ctx context.Context, asked *api.Job) (refused *problemError) {
	if len(asked.Undo) > 0 {
		defer e.pinUndo(asked.Undo)()
	}
	if refused = e.checkPlan(ctx, asked); refused != nil {
		return refused
	}
	return e.eachPart(ctx, asked)
}

func (e *jobRun) eachPart(ctx context.Context, asked *api.Job) (refused *problemError) {
	e.job.Parents = map[string]bool{}
	for e.partsLeft = max(len(asked.Undo)-1, 0); e.partsLeft >= 0 && refused == nil && ctx.Err() == nil; e.partsLeft-- {
		if len(asked.Undo) > 0 {
			s := asked.Undo[e.partsLeft]
			e.moment, e.asOf = moment{before: s.First}, moment{seq: s.Last}
		}
		if refused = e.begin(ctx, asked); refused == nil {
			refused = e.run(ctx, asked)
		}
	}
	return refused
}

// run runs a part of the job. Without a plan, it first makes a dry run to find out the number of changes.
func (e *jobRun) run(ctx context.Context, asked *api.Job) *problemError {
	p := job.New(e.job)
	if !e.job.DryRun { // With this line, a client that is cut off later can continue the job.
		e.tell(p, &job.Step{})
	}
	if dry := e.job; !dry.DryRun && asked.Plan == "" {
		dry.DryRun, dry.Parents = true, maps.Clone(dry.Parents)
		counted := job.New(dry)
		if refused := e.steps(ctx, counted, false); refused != nil {
			return refused
		}
		e.total += counted.Sums.Created + counted.Sums.Changed + counted.Sums.Removed
	}
	refused := e.steps(ctx, p, true)
	e.earlier = e.progressOf(p)
	return refused
}

// steps runs the steps of a plan in turn.
func (e *jobRun) steps(ctx context.Context, p *job.Plan, tell bool) *problemError {
	for ctx.Err() == nil {
		var step job.Step
		code := state.Incomplete
		e.data.Read(func(v state.View) {
			if b := state.Browse(v, &e.caller); !b.IsIncomplete(e.job.Subtree.Node) {
				step, code = p.Next(b)
			}
		})
		if code != state.OK {
			status, problem := e.refusal(code, &e.query, &e.caller)
			return &problemError{status, problem}
		}
		if step.Edit != nil {
			if refused := e.proposeStep(ctx, p, step.Edit); refused != nil {
				return refused
			}
		}
		if step.Done && !e.job.DryRun && tell {
			if refused := e.removeUnfinished(ctx); refused != nil {
				return refused
			}
		}
		if e.addToChecksum(step.Changes); tell && !e.onStep(p, &step) {
			return nil
		}
		if step.Done {
			return nil
		}
	}
	return nil // The client has gone, or has stopped the job.
}

// tell sends the results of a step. It returns false if the client does not read them.
func (e *jobRun) tell(p *job.Plan, step *job.Step) bool {
	for i := range step.Changes {
		c := &step.Changes[i]
		d := wireDifference(&state.Difference{Was: c.Was, Is: c.Is, OnlyCounter: c.Was == c.Is}, false)
		d.Name = e.nameOfItem(c.Name)
		e.out.send(api.JobLine{Change: &d})
	}
	for _, l := range step.Skipped {
		left := plan.Skipped(e.nameOfItem(l.Name), l)
		left.Refused = left.Refused || l.Why == job.NoParent && e.job.SeenSeq > 0 // Nothing has taken its place.
		e.out.send(api.JobLine{Left: left})
	}
	now := e.progressOf(p)
	if now.Done = step.Done && e.partsLeft == 0; now.Done && e.job.DryRun {
		now.Plan = e.planName(now.Changes())
	}
	sent := e.out.send(api.JobLine{Progress: &now, Undo: e.undo.With(e.untold)})
	e.untold = nil
	e.out.flush()
	return sent
}

func (e *jobRun) progressOf(p *job.Plan) api.Progress {
	s, earlier := &p.Sums, &e.earlier
	return api.Progress{
		Created: earlier.Created + s.Created, Changed: earlier.Changed + s.Changed, Removed: earlier.Removed + s.Removed, Left: earlier.Left + s.Skipped,
		Steps: earlier.Steps + p.Steps, Total: e.total, Revision: e.revision, From: e.job.SourceSeq + 1, AsOf: e.job.BeginSeq,
	}
}

func (e *jobRun) nameOfItem(text string) api.Name {
	if e.job.Subtree.Node {
		return api.Name{Path: text}
	}
	return api.Name{Key: text}
}

// proposeStep proposes the Edit of a step. After a change of leader, the next step repeats it if necessary. If there is
// no leader, the job ends.
func (e *jobRun) proposeStep(ctx context.Context, p *job.Plan, c *command.Edit) *problemError {
	ctx = context.WithoutCancel(ctx) // A client that stops the job needs the outcome.
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	e.addUnfinished(p, c)
	since, release := e.pinChange()
	defer release()
	r, err := e.proposeEdit(limited, e.caller, c)
	if limited.Err() != nil {
		e.timeouts++
	}
	if err == nil {
		e.timeouts = 0
		e.revision, e.unfinished.created = r.Revision, e.unfinished.created || r.Code == state.OK
	} else if o := command.OutcomeOf(err); o == command.DiskFull || o == command.Stopped || o == command.Denied || e.timeouts >= stepTimeoutsMax {
		return editWithoutResult(err)
	}
	if !p.Finish(r, err) {
		return refusedEdit(r, c)
	}
	if err != nil && command.OutcomeOf(err) != command.TooLarge {
		if refused := e.catchUp(ctx); refused != nil {
			return refused
		}
	}
	if err == nil && r.Code == state.OK || err != nil && command.OutcomeOf(err).MayHaveTakenEffect() {
		e.untold = e.changesOf(&e.caller, c, since, &e.undo)
		e.undo.Add(e.untold...)
	}
	return nil
}
