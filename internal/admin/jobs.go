package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// job runs a long request in steps, and reports the progress. It ends when the client has gone. The same request
// continues from there.
func (d handlers) job(kind job.Kind) serve {
	return func(w http.ResponseWriter, r *http.Request, caller command.Caller) {
		var asked api.Job
		if !decode(w, r, &asked) {
			return
		}
		e := jobRun{handlers: d, caller: caller, out: newLines(w), release: func() {}}
		e.onStep = e.tell
		if err := e.read(kind, &asked); err != nil {
			answerBadRequest(w, err)
			return
		}
		refused := e.catchUp(r.Context())
		if refused == nil {
			refused = e.begin(r.Context(), &asked)
			defer func() { e.release() }()
		}
		if refused == nil {
			refused = e.run(r.Context())
		}
		if refused != nil {
			e.out.fail(refused.status, refused.problem)
		}
	}
}

// jobRun is one job that is running.
type jobRun struct {
	handlers
	caller  command.Caller
	out     *lines
	query   query // the item of the job
	moment  moment
	job     job.Job
	release func() // releases the pinned views

	unfinished unfinished
	// onStep is called after each step. It returns false if nobody needs the rest.
	onStep func(p *job.Plan, step *job.Step) bool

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
	case isSystemZnode(name.Path), isSystemZnode(asked.To.Path):
		return errors.New("what is below /zookeeper says what the cluster is, and cannot be changed so")
	case kind == job.Restore && asked.Moment == api.Moment{}:
		return errors.New("a restore needs the moment that it brings back")
	case goes && asked.AsOf > 0:
		return errors.New("as_of is only for a restore or a removal")
	case goes && asked.To == api.Name{}:
		return errors.New("to is missing")
	case goes && asked.To.Node() != name.Node():
		return errors.New("a znode goes to the path of a znode, and a key to a key")
	case kind == job.Move && (*to == e.query.text || strings.HasPrefix(*to, strings.TrimSuffix(e.query.text, "/")+"/")):
		return fmt.Errorf("%v cannot be moved to a place below itself", name)
	case goes && !name.Node() && strings.HasSuffix(e.query.text, "/") && !strings.HasSuffix(*to, "/"):
		*to += "/"
	}
	return nil
}

func isSystemZnode(path string) bool {
	return path == "/zookeeper" || strings.HasPrefix(path, "/zookeeper/")
}

// jobStepBytes is how much one step writes. Other writers wait for that time.
const jobStepBytes = 512 << 10

// catchUp waits until the member has everything that was acknowledged before. It gives up after the same time as a
// request for a single change.
func (e *jobRun) catchUp(ctx context.Context) *problemError {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := e.data.ReadIndex(ctx); err != nil {
		return &problemError{http.StatusServiceUnavailable, Problem{Code: "timeout", Error: notCurrent(err).Error + ", then ask again, and it goes on where it was"}}
	}
	if e.job.Subtree.Node {
		if refused := e.awaitFollowed(ctx, e.caller, e.job.Subtree.Name); refused != nil {
			return refused
		}
	}
	return oldMembers(ctx, e.data, command.LevelEdits)
}

// begin prepares the job. A restore may bring back what only the disk has.
func (e *jobRun) begin(ctx context.Context, asked *api.Job) (refused *problemError) {
	var onDisk []*moment
	if e.job.Kind == job.Restore {
		onDisk = append(onDisk, &e.moment)
	}
	code, unread := e.atMoments(ctx, reach{caller: &e.caller, subtree: e.job.Subtree}, func() (code state.Code) {
		e.release()
		e.release = func() {}
		code, refused = e.pin(asked)
		return code
	}, onDisk...)
	if e.job.Kind == job.Restore {
		e.query.moment = e.moment // for errors
	}
	return cmp.Or(unread, e.refused(code, &e.query, &e.caller), refused)
}

// pin finds the two moments of the job, pins their views, and checks whether the job is possible.
func (e *jobRun) pin(asked *api.Job) (code state.Code, refused *problemError) {
	e.data.Read(func(v state.View) {
		now := state.Browse(v, &e.caller)
		then := now
		if now.IsIncomplete(e.job.Subtree.Node) {
			code = state.Incomplete
		} else if asked.Before != now.Seq()+1 { // This is how a job continues that had changed nothing.
			then, code = e.moment.browse(now, e.job.Subtree.Node)
			if code == state.Compacted && continues(now, asked) {
				then, code = now, state.OK
			}
		}
		if code == state.OK && then.Seq() == 0 {
			code = state.Compacted // A restore to an empty state would remove everything.
		}
		if code != state.OK {
			return
		}
		e.job.BeginSeq, e.job.SourceSeq, e.revision = now.Seq(), then.Seq(), v.Revision()
		if asked.AsOf > 0 {
			if code, refused = e.beginAsOf(now, asked.AsOf); code != state.OK || refused != nil {
				return
			}
		}
		if e.moment.past != nil {
			e.job.Source = func(now state.Browser) state.Browser { return e.moment.of(now).At(e.job.SourceSeq) }
			e.release = e.data.PinView(e.job.BeginSeq, nil)
		} else {
			e.release = e.data.PinView(min(e.job.SourceSeq, e.job.BeginSeq), nil)
		}
		found := false
		for _, b := range []state.Browser{now, then} {
			code = b.Differences(e.job.Subtree, 0, func(*state.Difference) bool {
				found = true
				return false
			})
			if found || code != state.OK {
				break
			}
		}
		if !found && code == state.OK {
			code = state.KeyNotFound
		}
		if code == state.OK && e.job.To != "" {
			if refused = e.target(v, asked); refused == nil {
				refused = e.prepareUnfinished(now, asked)
			}
		}
	})
	return code, refused
}

// beginAsOf lets the job work on the state after an earlier change.
func (e *jobRun) beginAsOf(now state.Browser, change uint64) (state.Code, *problemError) {
	if change > now.Seq() || e.job.Kind == job.Restore && change < e.job.SourceSeq {
		text := fmt.Sprintf("as_of %d: want a change that has been made, and that is not before the moment to restore", change)
		return state.OK, &problemError{http.StatusBadRequest, Problem{Code: "bad-request", Error: text}}
	}
	e.job.BeginSeq = change
	_, code := now.After(change, e.job.Subtree.Node)
	return code, nil
}

// target checks the destination of a copy or move. It must be empty, except when an earlier job continues.
func (e *jobRun) target(v state.View, asked *api.Job) *problemError {
	now, found := state.Browse(v, &e.caller), false
	there := state.Subtree{Name: e.job.To, Node: e.job.Subtree.Node, Deep: true}
	code := now.Differences(there, 0, func(*state.Difference) bool {
		found = true
		return false
	})
	parent := e.job.To[:strings.LastIndexByte(e.job.To, '/')+1]
	settings, _ := v.Settings()
	switch tree := settings.TreePrefix; {
	case !there.Node && tree != "" && strings.HasPrefix(there.Name, tree):
		return &problemError{http.StatusBadRequest, Problem{Code: "bad-request", Error: fmt.Sprintf("%v is that of a znode: give the path instead", asked.To)}}
	case code != state.OK:
		status, p := unreadable(code, asked.To)
		return &problemError{status, p}
	case found && asked.Moment == api.Moment{}:
		return &problemError{http.StatusConflict, Problem{Code: "node-exists", Name: &asked.To, Error: fmt.Sprintf("%v exists already: remove it first, or name a place that is free", asked.To)}}
	case there.Node && parent != "/":
		parent = strings.TrimSuffix(parent, "/")
		if _, code := now.Item(parent, true); code != state.OK {
			status, p := unreadable(code, api.Name{Path: parent})
			return &problemError{status, p}
		}
	}
	return nil
}

// run runs the job. First it makes a dry run, to find out the number of changes.
func (e *jobRun) run(ctx context.Context) *problemError {
	dry := e.job
	dry.DryRun = true
	if !e.job.DryRun { // With this line, a client that is cut off later can continue the job.
		e.tell(&job.Plan{}, &job.Step{})
	}
	if refused := e.steps(ctx, job.New(dry), e.job.DryRun); refused != nil || e.job.DryRun {
		return refused
	}
	return e.steps(ctx, job.New(e.job), true)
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
		if tell && !e.onStep(p, &step) {
			return nil
		}
		if step.Done {
			e.total = p.Sums.Created + p.Sums.Changed + p.Sums.Removed
			return nil
		}
	}
	return nil // The client has gone.
}

// tell sends the results of a step. It returns false if the client does not read them.
func (e *jobRun) tell(p *job.Plan, step *job.Step) bool {
	for i := range step.Changes {
		c := &step.Changes[i]
		d := wireDifference(&state.Difference{Was: c.Was, Is: c.Is}, false)
		d.Name = e.nameOfItem(c.Name)
		e.out.send(api.JobLine{Change: &d})
	}
	for _, l := range step.Skipped {
		e.out.send(api.JobLine{Left: &api.Skipped{Name: e.nameOfItem(l.Name), Why: reasonText(l), Refused: refuses(l.Why)}})
	}
	s := p.Sums
	sent := e.out.send(api.JobLine{Progress: &api.Progress{
		Created: s.Created, Changed: s.Changed, Removed: s.Removed, Left: s.Skipped, Total: e.total, Done: step.Done, Steps: p.Steps, Revision: e.revision, From: e.job.SourceSeq + 1, AsOf: e.job.BeginSeq,
	}})
	e.out.flush()
	return sent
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
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	e.addUnfinished(c)
	r, err := e.data.Propose(limited, e.caller, c)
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
	if err == nil || command.OutcomeOf(err) == command.TooLarge {
		return nil
	}
	return e.catchUp(ctx)
}

// refuses reports whether skipping an item is an error: the caller lacks a right, or a limit was reached.
func refuses(why job.SkipReason) bool {
	return slices.Contains([]job.SkipReason{job.Hidden, job.HiddenList, job.Forbidden, job.Oversized, job.Refused}, why)
}

// reasonText says why an item was skipped.
func reasonText(l job.Skipped) string {
	switch l.Why {
	case job.Ephemeral:
		return "it ends with a session or lease"
	case job.HasChildren:
		return "something below it was left, or made meanwhile"
	case job.NoParent:
		return "its parent was left, or is gone, or is ephemeral"
	case job.Changed:
		return "somebody else has changed it meanwhile"
	case job.Hidden:
		return "you may not read it"
	case job.HiddenList:
		return "its access list has a password that you may not see: use a user who may change the list"
	case job.Forbidden:
		return "you may not change it"
	case job.NotCopied:
		return "there is no copy of it that is the same"
	case job.Oversized:
		return "it is larger than a request may be (--max-request-bytes), or than ZooKeeper clients can read (--zookeeper-jute-maxbuffer)"
	default:
		return "the cluster refused it: " + l.Code.String()
	}
}
