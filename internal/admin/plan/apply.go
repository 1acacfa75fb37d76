package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Server is where a Plan is applied.
type Server interface {
	// Edit makes all changes of an Edit or none. If the server has answered with an error, refused is that answer.
	Edit(ctx context.Context, e *api.Edit) (done api.EditResult, refused api.Problem, err error)
	// Find returns an item, perhaps without its value, or nil if it does not exist.
	Find(ctx context.Context, name api.Name) (*api.Item, error)
}

// ErrStopped says that an interrupted command has ended between two steps. So all its changes are reported.
var ErrStopped = fmt.Errorf("stopped: %w", context.Canceled)

const (
	// retryTime is how long a step waits for a leader. retryPause is the time between two attempts.
	retryTime, retryPause = 30 * time.Second, 500 * time.Millisecond
	// graceTime is how long an interrupted command waits for the outcome of its last step.
	graceTime = 5 * time.Second
)

// WithGrace returns a context that ends graceTime after ctx is canceled, or at its deadline.
func WithGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop, expire := context.AfterFunc(ctx, func() { time.AfterFunc(graceTime, cancel) }), cancel
	if deadline, has := ctx.Deadline(); has {
		late, expire = context.WithDeadline(late, deadline)
	}
	return late, func() { stop(); expire(); cancel() }
}

// applier makes the changes of a Plan in steps.
type applier struct {
	plan   *Plan
	server Server
	report Reporter
	done   api.Progress

	// queue has the next changes, from the first pages of the Plan.
	queue []change
	pages int
	// itemsMax is lowered while the server finds steps too large.
	itemsMax int
	// failed has the items that did not become as planned. The value says that nothing is created below it.
	failed map[api.Name]bool
	// unclosed has the existing znodes that do not have their closed ACL. Nothing may inherit the present one.
	unclosed map[api.Name]bool
	// unguarded has the closed parents on which the user may not put a condition.
	unguarded map[api.Name]bool
	// deleted has the originals that others have deleted before they were moved.
	deleted map[api.Name]bool
	// refusals counts the steps that were refused because of an item.
	refusals  int
	hasMarker bool
}

// Apply makes the planned changes, and reports the progress. If they fit into one step, readers see all or none.
func (p *Plan) Apply(ctx context.Context, server Server, report Reporter) error {
	a := applier{
		plan:      p,
		server:    server,
		report:    report,
		itemsMax:  stepItems,
		failed:    map[api.Name]bool{},
		deleted:   map[api.Name]bool{},
		hasMarker: p.Resumes && p.Marker != nil,
	}
	a.unclosed, a.unguarded = map[api.Name]bool{}, map[api.Name]bool{}
	a.done = api.Progress{Total: p.Sums.Changes(), From: p.Sums.From}
	err := a.tell(nil) // With this line, a command that is cut off later can go on.
	if err == nil {
		err = a.checkParents(ctx)
	}
	for err == nil {
		var n int
		if n, err = a.next(); n == 0 || err != nil {
			break
		}
		err = a.step(ctx, a.queue[:n])
	}
	if err != nil {
		return err
	}
	return a.end(ctx)
}

// checkParents finds the closed parents that were removed or opened since the plan was made.
func (a *applier) checkParents(ctx context.Context) error {
	for name, acl := range a.plan.inherited {
		it, err := a.server.Find(ctx, name)
		if err != nil {
			return err
		}
		a.unclosed[name] = it == nil || !it.GrantsOnly(acl)
	}
	return nil
}

func (a *applier) isGone(ctx context.Context, name api.Name) bool {
	it, err := a.server.Find(ctx, name)
	return it == nil && err == nil
}

// next moves the changes of the next step to the front of the queue, and returns their number. More changes follow if
// the queue is longer.
func (a *applier) next() (n int, err error) {
	for bytes := 0; err == nil; {
		if n == len(a.queue) {
			if err = a.readPage(); n == len(a.queue) {
				break
			}
		}
		c := &a.queue[n]
		if c.Item.Remove && a.deleted[c.Item.Name] || c.isRaise() && a.failed[c.Item.Name] {
			a.drop(n)
			continue
		}
		if left := a.obstacleOf(c); left != nil {
			a.keepNumber(n)
			err = a.skip(n, left)
			continue
		}
		if bytes += c.size(); n == a.itemsMax || n > 0 && bytes > stepBytes ||
			n == stepItems-1 && a.queue[0].Needs != nil && c.creates() { // It may get the marker too.
			break
		}
		n++
	}
	return n, err
}

// readPage reads the writes in order, and then the removals backwards: children before their parents.
func (a *applier) readPage() (err error) {
	var page []change
	switch writes, removals := len(a.plan.writes.ends), len(a.plan.removals.ends); {
	case a.pages < writes:
		page, err = a.plan.writes.page(a.pages)
	case a.pages < writes+removals:
		page, err = a.plan.removals.page(writes + removals - 1 - a.pages)
		slices.Reverse(page)
	}
	a.queue, a.pages = append(a.queue, page...), a.pages+1
	return err
}

// obstacleOf says why a change is not even tried; nil if it is.
func (a *applier) obstacleOf(c *change) *api.Skipped {
	if c.Needs != nil {
		if _, failed := a.failed[*c.Needs]; failed {
			return Skipped(c.Item.Name, job.Skipped{Why: job.NotCopied})
		}
	}
	for i, path := 1, c.Item.Name.Path; i < len(path) && c.creates(); i++ {
		if above := (api.Name{Path: path[:i]}); path[i] == '/' && (a.failed[above] || a.unclosed[above] && c.inherits()) {
			return Skipped(c.Item.Name, job.Skipped{Why: job.NoParent})
		}
	}
	return c.Left
}

// skip takes a change out of the queue, and reports it.
func (a *applier) skip(i int, left *api.Skipped) error {
	if a.plan.HidesKinds && a.queue[i].Item.Name.Node() && !a.queue[i].isRaise() { // Another client may have written it.
		a.plan.NoteContainer(a.queue[i].Item.Name, false)
	}
	if c := &a.queue[i]; c.creates() || c.isRaise() {
		a.failed[c.Item.Name] = c.creates()
	} else if c.closes() {
		a.unclosed[c.Item.Name] = true
	}
	a.drop(i)
	a.done.Left++
	return a.report(&api.JobLine{Left: left})
}

// skipTaken skips the creation of an item that somebody else has created. Its children go on, unless they rely on its
// ACL, or it is the destination of a copy or move.
func (a *applier) skipTaken(i int) error {
	it, closes := a.queue[i].Item, a.queue[i].closes()
	err := a.skip(i, Skipped(it.Name, job.Skipped{Why: job.WhyTaken(it.Name.Path)}))
	a.failed[it.Name] = closes || a.plan.Marker != nil && it.Name == a.plan.Marker.To
	return err
}

// keepNumber is for a child that will not be created. It raises the counter of the parent in its place.
func (a *applier) keepNumber(i int) {
	if c := a.queue[i]; c.ParentCounter > 0 {
		raise := api.EditItem{Name: api.Name{Path: state.ParentOf(c.Item.Name.Path)}, Sequence: c.ParentCounter}
		a.queue = slices.Insert(a.queue, i+1, change{Item: raise, IsImplied: true})
	}
}

func (a *applier) drop(i int) {
	copy(a.queue[1:], a.queue[:i])
	a.queue = a.queue[1:]
}

// step sends the first changes of the queue. If the server refuses them, it prepares a smaller step.
func (a *applier) step(ctx context.Context, step []change) error {
	if skipped, err := a.spareContainer(ctx, step); skipped || err != nil {
		return err
	}
	e := a.editOf(step)
	isOnlyChild := a.plan.Sums.Created == 1 && step[0].Item.Kind == api.Container // The container would end with it.
	addsMarker := a.plan.Marker != nil && !isOnlyChild && !a.hasMarker && len(step) < len(a.queue) && !step[0].isRaise()
	if addsMarker {
		e.Items = append(e.Items, api.EditItem{Name: api.UnfinishedCopyName(a.plan.Marker.To), Value: api.ValueOf(a.plan.Marker.Value()), If: api.IfMissing})
	}
	done, refused, err := a.send(ctx, e)
	if err != nil {
		return a.shrink(ctx, step, refused, err)
	}
	for i := range step {
		step[i].addTo(&a.done)
	}
	if step[0].Item.Name.Node() { // An etcd limits the number of changes, but a ZooKeeper only their size.
		a.itemsMax = min(2*a.itemsMax, stepItems)
	}
	a.queue, a.hasMarker, a.done.Revision = a.queue[len(step):], a.hasMarker || addsMarker, done.Revision
	a.done.Steps++
	return a.tell(done.Changes)
}

// spareContainer delays or skips the first raise of a step that would end one of Plan.containers.
func (a *applier) spareContainer(ctx context.Context, step []change) (skipped bool, _ error) {
	for i := range step {
		name := step[i].Item.Name
		isChild := func(c change) bool { return c.creates() && c.Item.Name != name && name.Contains(c.Item.Name) }
		if !step[i].isRaise() || a.plan.containers[name] == 0 || slices.ContainsFunc(step[:i], isChild) {
			continue
		}
		it, err := a.server.Find(ctx, name)
		if err != nil {
			return false, err
		}
		if it != nil && it.Counter() > 0 {
			delete(a.plan.containers, name)
			continue
		}
		raise := step[i]
		a.drop(i)
		if next := slices.IndexFunc(a.queue, func(c change) bool { return c.isRaise() && c.Item.Name == name }); next >= 0 {
			a.queue[next].Item.Sequence = max(raise.Item.Sequence, a.queue[next].Item.Sequence)
			return true, nil
		}
		if child := slices.IndexFunc(a.queue, isChild); child >= 0 { // The earlier children were left out.
			a.queue = slices.Insert(a.queue, child+1, raise)
			a.queue[child+1].Item.Sequence = max(raise.Item.Sequence, a.queue[child].ParentCounter)
			return true, nil
		}
		a.failed[name] = false // A move keeps the original, which has the counter.
		return true, a.report(&api.JobLine{Left: Skipped(name, job.Skipped{Why: a.plan.containers[name]})})
	}
	return false, nil
}

func (a *applier) editOf(step []change) *api.Edit {
	e, isInStep := &api.Edit{}, map[api.Name]bool{}
	for i := range step {
		if !step[i].isRaise() {
			isInStep[step[i].Item.Name] = true
		}
		if step[i].NeedsParents {
			e.Parents = a.plan.Parents
		}
	}
	for i := range step {
		c := &step[i]
		if c.Needs != nil && !isInStep[*c.Needs] {
			e.Items = append(e.Items, api.EditItem{Name: *c.Needs, If: api.IfPresent, KeepValue: true})
		}
		if above := c.ClosedParent; above != nil && e.Parents != "" && !isInStep[*above] && !a.unguarded[*above] {
			e.Items, isInStep[*above] = append(e.Items, api.EditItem{Name: *above, If: api.IfPresent, KeepValue: true}), true
		}
		e.Items = append(e.Items, c.Item)
	}
	return e
}

// send sends an edit, and again while there is no leader.
func (a *applier) send(ctx context.Context, e *api.Edit) (done api.EditResult, refused api.Problem, err error) {
	late, cancel := WithGrace(ctx)
	defer cancel()
	e.Continues = a.plan.Undo.With(a.plan.Undo.Changes[max(len(a.plan.Undo.Changes)-1, 0):])
	repeated := []string{api.CodeNotDone}
	if len(e.Items) == 1 && e.Items[0].Sequence > 0 && !e.Items[0].Remove { // It may be done twice.
		repeated = append(repeated, api.CodeUnknownOutcome)
	}
	for began := time.Now(); ctx.Err() == nil; {
		if done, refused, err = a.server.Edit(late, e); !slices.Contains(repeated, refused.Code) || time.Since(began) > retryTime {
			return done, refused, err
		}
		wait.Sleep(ctx, retryPause)
	}
	if err = ctx.Err(); errors.Is(err, context.Canceled) {
		err = ErrStopped
	}
	return done, api.Problem{}, err
}

// itemProblems are the codes that concern one item, so that the others can be sent without it.
var itemProblems = map[string]job.SkipReason{
	"changed": job.Changed, "key-not-found": job.Changed, "not-empty": job.HasChildren, "no-node": job.NoParent, "no-children-for-ephemerals": job.NoParent,
	api.CodePermissionDenied: job.Forbidden, "no-auth": job.Forbidden, api.CodeTooLarge: job.Oversized,
	"invalid-path": job.Refused, "invalid-acl": job.Refused, "bad-arguments": job.Refused, "tree-conflict": job.Refused, "unimplemented": job.Refused,
}

// refusalsMax is after how many refusals the steps get smaller. Each costs a ZooKeeper a read of the whole step.
const refusalsMax = 8

// shrink makes the next step smaller than a refused one. It returns err if that cannot help.
func (a *applier) shrink(ctx context.Context, step []change, refused api.Problem, err error) error {
	if refused.Code == api.CodeBadRequest && strings.Contains(refused.Error, "request body too large") {
		refused.Code = api.CodeTooLarge
	}
	why, i := itemProblems[refused.Code], culpritOf(step, refused)
	if a.refusals++; a.refusals > refusalsMax && step[0].Item.Name.Node() {
		a.itemsMax = max(len(step)/2, 1)
	}
	switch {
	case why == job.Oversized && len(step) > 1:
		a.itemsMax = len(step) / 2
		return nil
	case i < 0:
		return err
	case why == job.Forbidden && step[i].ClosedParent != nil && *step[i].ClosedParent == *refused.Name && !a.unguarded[*refused.Name]:
		a.unguarded[*refused.Name] = true
		return nil
	case step[i].isRaise():
		why = job.LowCounter
	case why == 0, why == job.Forbidden && !a.plan.SkipsForbidden:
		return err
	case refused.Name != nil && *refused.Name != step[i].Item.Name:
		if why = job.NotCopied; step[i].creates() {
			why, a.deleted[*refused.Name] = job.Changed, true
		}
	case why == job.Changed && step[i].creates():
		return a.skipTaken(i)
	case why == job.Changed && step[i].Item.Remove && a.isGone(ctx, step[i].Item.Name):
		a.drop(i)
		return nil
	}
	left := Skipped(step[i].Item.Name, job.Skipped{Why: why})
	if why != job.Forbidden && why != job.NoParent {
		a.keepNumber(i)
	}
	if why == job.Refused {
		left.Why = refused.Error
	}
	if why == job.LowCounter {
		left.Why += " (" + refused.Error + ")"
	}
	return a.skip(i, left)
}

// culpritOf returns the index of the change that is the reason for a refusal, or -1.
func culpritOf(step []change, refused api.Problem) int {
	switch why := itemProblems[refused.Code]; {
	case refused.Code == api.CodeBadRequest && strings.Contains(refused.Error, `unknown field "sequence"`): // of an earlier release
		return slices.IndexFunc(step, func(c change) bool { return c.isRaise() })
	case why == job.Oversized:
		return 0
	case why == 0 && refused.Code != api.LowCounter, refused.Name == nil:
		return -1
	}
	if i := slices.IndexFunc(step, func(c change) bool {
		return c.Item.Name == *refused.Name && c.isRaise() == (refused.Code == api.LowCounter)
	}); i >= 0 {
		return i
	}
	return slices.IndexFunc(step, func(c change) bool {
		return c.Needs != nil && *c.Needs == *refused.Name || c.ClosedParent != nil && *c.ClosedParent == *refused.Name
	})
}

// tell reports the progress, and the changes of a step.
func (a *applier) tell(changes []api.Span) error {
	a.plan.Undo.Add(changes...)
	done := a.done
	return a.report(&api.JobLine{Progress: &done, Undo: a.plan.Undo.With(changes)})
}

// end removes the marker.
func (a *applier) end(ctx context.Context) error {
	var changes []api.Span
	if a.hasMarker {
		name := api.UnfinishedCopyName(a.plan.Marker.To)
		done, refused, err := a.send(ctx, &api.Edit{Items: []api.EditItem{{Name: name, Remove: true}}})
		if itemProblems[refused.Code] == job.Forbidden {
			err = a.report(&api.JobLine{Left: &api.Skipped{Name: name, Why: "the copy is complete, but you may not remove this: somebody who may has to"}})
		}
		if err != nil {
			return err
		}
		if !a.plan.Resumes {
			changes = a.plan.Undo.OfMarker(done.Changes)
		}
	}
	a.done.Done = true
	return a.tell(changes)
}
