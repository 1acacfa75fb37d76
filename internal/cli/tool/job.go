package tool

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// job is long work that a member does for a command: it removes, copies, moves or restores an item with everything
// below it. The user first sees what will be done, and confirms it.
type job struct {
	*session
	*changeFlags
	// path is the path in the API. did is the verb in the past tense.
	path, did string
	// resumes says that the job goes on with a copy that an earlier run has begun.
	resumes bool
	// undoesMove says that the first plan brings back originals, and that the second one removes their copies.
	undoesMove bool
	// historyID is the flag --history-id.
	historyID string
}

// jobPlan is the result of a dry run.
type jobPlan struct {
	plan.Report

	request api.Job
	// itself says that the item of the job changes too, and not only items below it.
	itself bool
	// overwritten has the items that an undo changes or removes.
	overwritten map[api.Name]bool
}

// makePlan makes a dry run of a job.
func (s *session) makePlan(ctx context.Context, path string, request api.Job) (*jobPlan, error) {
	p, shows := &jobPlan{request: request, overwritten: map[api.Name]bool{}}, newProgress(s.errs, "looked at")
	defer shows.end()
	request.DryRun = true
	err := client.Lines(ctx, &s.Client, path, request, func(line *api.JobLine) error {
		p.Add(line)
		shows.at(p.Changes(), 0)
		if c := line.Change; c != nil && c.Was != nil && len(request.Undo) > 0 {
			p.overwritten[c.Name] = true
		}
		p.itself = p.itself || line.Change != nil && (line.Change.Name == request.Name || line.Change.Name == request.To)
		return nil
	})
	if err == nil && !p.Done {
		err = fmt.Errorf("nothing was changed: the member %w", client.ErrCutOff)
	}
	return p, err
}

// printPlans lists what jobs would do, in JSON or YAML.
func (j *job) printPlans(ctx context.Context, requests ...api.Job) error {
	out, err := j.list(), error(nil)
	for _, request := range requests {
		request.DryRun = true
		err = cmp.Or(err, client.Lines(ctx, &j.Client, j.path, request, func(line *api.JobLine) error { return out.row(line) }))
	}
	return errors.Join(j.checkHistory(err), out.end())
}

// carryOut applies plans in turn, and calls tell after each, also after an error. With JSON or YAML it prints their
// lines instead.
func (j *job) carryOut(ctx context.Context, tell func(p *jobPlan, done *outcome), plans ...*jobPlan) (err error) {
	var rows *list
	if j.format != formatTable {
		rows = j.list()
		defer func() { err = errors.Join(err, rows.end()) }()
	}
	left, changes := 0, 0
	for _, p := range plans {
		if p != plans[0] && j.undoesMove {
			if err := j.leaveCopy(ctx, plans[0].request.Name, p); err != nil {
				return err
			}
		}
		done, err := j.applyPlan(j.did, rows, func(report plan.Reporter) error { return j.send(ctx, p, report) })
		if rows == nil {
			if mayGoOn(done, err) {
				j.printRest(ctx, p, done)
			}
			tell(p, done)
		}
		if changes += done.Changes(); err != nil {
			return afterChanges(err, changes > 0)
		}
		if j.path == "move" || j.path == "remove" { // The user must not believe that the place is empty.
			done.Refused = done.SkippedCount
		}
		left += done.Refused
	}
	return incomplete(left, j.did)
}

// send lets the server apply a plan. After Ctrl-C, it stops the job and reads on, so that it knows what was done.
func (j *job) send(ctx context.Context, p *jobPlan, report plan.Reporter) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	late, cancel := plan.WithGrace(ctx)
	defer cancel()
	request, isDone := p.Confirmed(j.path, p.request), false
	if p.Plan != "" { // An earlier release cannot stop a job.
		request.ID = rand.Text()
	}
	err := client.Lines(late, &j.Client, j.path, request, func(line *api.JobLine) error {
		if err := report(line); err != nil || line.Progress == nil {
			return err
		}
		if isDone = line.Progress.Done; ctx.Err() != nil && !isDone && j.Post(late, "stop", api.Stop{ID: request.ID}, new(api.Stop)) != nil {
			return ctx.Err()
		}
		return nil
	})
	switch {
	case err != nil || isDone:
		return err
	case errors.Is(ctx.Err(), context.Canceled):
		return plan.ErrStopped
	}
	return fmt.Errorf("the member %w", client.ErrCutOff)
}

// mayGoOn is false if a read-only cluster has refused the first step of a job. It would refuse it again.
func mayGoOn(done *outcome, err error) bool {
	return done.Changes() > 0 || codeOf(err) != api.CodeReadOnly
}

// printRest says how to go on with a job that has ended early. Otherwise it names what others have written since the
// plan: that is what a second plan finds.
func (j *job) printRest(ctx context.Context, p *jobPlan, done *outcome) {
	isPartlyMoved := j.path == "move" && done.Refused > 0 && j.IsForeign() // The same command would move into the copy.
	if (!done.Done || isPartlyMoved) && done.From > 0 {
		fmt.Fprintf(j.errs, "to go on: %s\n", j.continuation(&p.request, done.From))
	}
	if done.Done && j.path == "move" && done.SkippedCount > 0 && done.Created > 0 {
		fmt.Fprintf(j.errs, "the same command would move the rest into %s. To see what is left: %s\n", shown(p.request.To),
			commandText(j.confirm.cmd, "tree", p.request.Name.String()))
	}
	if !done.Done || j.path == "copy" || !p.request.Recursive || len(p.request.Undo) > 0 || done.SkippedCount > len(done.Skipped) {
		return
	}
	path, again := "remove", api.Job{Name: p.request.Name, Recursive: true}
	if j.path == "restore" {
		path, again.Before = j.path, p.From
	}
	rest, _ := j.makePlan(ctx, path, again) // Usually nothing is left, which is an error.
	j.printKept(&rest.Report, done)
}

// continuation returns the command that goes on with a job. from is the moment that it restores or copies.
func (j *job) continuation(request *api.Job, from uint64) string {
	if j.path == "remove" || len(request.Undo) > 0 {
		return "give the same command again"
	}
	words := []string{j.confirm.cmd.Name(), request.Name.String()}
	if j.path != "restore" {
		words = append(words, request.To.String())
	}
	if j.path != "move" && request.Recursive {
		words = append(words, "-r")
	}
	return commandText(j.confirm.cmd, withHistoryID(append(words, "--before", strconv.FormatUint(from, 10)), &j.Client)...)
}

func (j *job) printUndo(ctx context.Context, out io.Writer, done *outcome) {
	undoPrinter{cmd: j.confirm.cmd, out: out, at: &j.Client}.print(ctx, done)
}

// extent describes n items of which one may be name itself, such as "/app and 104 znodes below it".
func extent(name api.Name, itself bool, n int) string {
	thing := "key"
	if name.Node() {
		thing = "znode"
	}
	switch {
	case name == (api.Name{}) || name.Path == "/":
		return "everything: " + count(n, thing)
	case !itself:
		return count(n, thing) + " below " + shown(name)
	case n <= 1:
		return shown(name)
	}
	return shown(name) + " and " + count(n-1, thing) + " below it"
}
