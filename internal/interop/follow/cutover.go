package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Cutover moves the right to write from a source to the cluster, and back: see docs/adr/0036-durable-cutover.md.
//
// # Idea
//
// A request only writes an Attempt to the log, and watches it. A loop on the leader does the rest, in two parts:
//
//  1. advance makes the steps. The last one is a single change of the phase, which says who owns the data.
//  2. settle makes everything else agree with that phase. It is repeated until it succeeds, by whichever member leads.
//
// # Invariants
//
//   - One Attempt runs at a time. The log has it before anything is changed at the source, or for clients.
//   - Only the leader that has taken an Attempt advances it, and only in that term. A later leader only settles. So no
//     cutover happens hours after its operator has left.
//   - An entry of the log separates the two parts. So settle knows the outcome of all that advance has proposed.
type Cutover struct {
	records *Records
	steps   Steps
	log     *slog.Logger
	wake    chan struct{}
	stopped atomic.Bool // the loop has ended

	// asked has one value: the Attempt that the loop has yet to take, or nil. It is taken out while one is written.
	asked chan *ActiveAttempt
}

// Action is the direction of an Attempt.
type Action string

// The actions, as the commands name them.
const (
	Finish Action = "finish"
	Undo   Action = "undo"
)

// Attempt is one cutover or rollback.
type Attempt struct {
	Number uint64 `json:"number"`
	Action Action `json:"action"`
	// Undos counts the rollbacks that have begun, up to this Attempt.
	Undos uint64 `json:"undos,omitempty"`
	// Cluster is the id of the cluster that has asked. A forced cluster has another one.
	Cluster uint64 `json:"cluster,omitempty"`
	// Running says that it is not settled yet. Begun says that it has passed its checks, and may have made changes.
	Running bool `json:"running,omitempty"`
	Begun   bool `json:"begun,omitempty"`
	// Fence marks what it changes at an etcd. Held has the sessions whose requests the members hold back.
	Fence Fence   `json:"fence"`
	Held  []int64 `json:"held,omitempty"`
	// SourceRuns says that it replaces a ZooKeeper that runs.
	SourceRuns bool `json:"source_runs,omitempty"`
	// Reached is the revision up to which an etcd has confirmed the changes of a failed undo; 0 if that is unknown.
	Reached int64 `json:"reached,omitempty"`
	// Failure says why the data have not changed their owner. Unsettled says why settle has failed the last time.
	Failure   string `json:"failure,omitempty"`
	Unsettled string `json:"unsettled,omitempty"`
	// Warnings say what an operator must know after an undo, in whole sentences.
	Warnings []string `json:"warnings,omitempty"`
	// GivenUp says that the operator lets an undo end without its etcd, which settle cannot reach.
	GivenUp bool `json:"given_up,omitempty"`
	// PausedMS is how long clients could write nowhere; 0 if that is unknown.
	PausedMS int64 `json:"paused_ms,omitempty"`
}

// ActiveAttempt is an Attempt in the hands of the leader of one term.
type ActiveAttempt struct {
	Attempt
	Records *Records
	Term    uint64
	Servers []string // of the request
}

// Steps are the steps of a Cutover for one kind of source.
type Steps struct {
	// Finish and Undo advance. They call a.Begin before their first change, and return how long writes were held.
	Finish func(ctx context.Context, a *ActiveAttempt) (time.Duration, error)
	Undo   func(ctx context.Context, a *ActiveAttempt) (time.Duration, error)
	Settle func(ctx context.Context, a *ActiveAttempt) error
	// Phase returns the phase of the copy, with command.TakingOver as a phase of its own.
	Phase func(v state.View) command.FollowPhase
}

// advanceTimeout limits the steps of an Attempt. Most of it is for comparing keys while clients still write.
const advanceTimeout = time.Hour

var errLeaderChanged = errors.New("the leader of okapi has changed meanwhile, and the data keep their owner: try again")

// NewCutover returns a Cutover that does nothing until Run is called.
func NewCutover(r *Records, s Steps, log *slog.Logger) *Cutover {
	c := &Cutover{records: r, steps: s, log: log, wake: make(chan struct{}, 1), asked: make(chan *ActiveAttempt, 1)}
	c.asked <- nil
	return c
}

// Do begins an Attempt, or attaches to the last one if that has the same action and has not failed. It returns when the
// Attempt has ended. If ctx ends first, or another member leads, the Attempt goes on. Call it at the leader.
func (c *Cutover) Do(ctx context.Context, action Action, servers []string) error {
	number, err := c.ask(context.WithoutCancel(ctx), action, servers)
	if err != nil {
		return err
	}
	for led := time.Now(); ; {
		switch now := c.records.Load().Cutover; {
		case now.Number != number:
			return errors.New("another okapi follow finish or undo has begun meanwhile: see okapi follow status")
		case now.Unsettled != "":
			return fmt.Errorf("%s; okapi still tries to %s: see okapi follow status", cmp.Or(now.Failure, "the data have their new owner"), now.Unsettled)
		case !now.Running && now.Failure != "":
			return errors.New(now.Failure)
		case !now.Running:
			return nil
		}
		if c.records.member.Leads() {
			led = time.Now()
		}
		if !wait.Sleep(ctx, CutoverPoll) || c.stopped.Load() || time.Since(led) > recordTimeout {
			return fmt.Errorf("the leader of okapi ends this %s or takes it back, and this member does not know which: see okapi follow status", action)
		}
	}
}

// ask writes an Attempt to the log, and returns its number.
func (c *Cutover) ask(ctx context.Context, action Action, servers []string) (number uint64, err error) {
	if advice := c.records.TrialAdvice(); advice != "" {
		return 0, errors.New("this is a read-only trial: " + advice)
	}
	defer wait.Signal(c.wake)
	pending := <-c.asked
	var asked *ActiveAttempt
	err = c.records.Update(ctx, func(v state.View, r *Record) error {
		last := r.Cutover
		asked, number = nil, last.Number
		switch {
		case last.Action == action && (last.Running || c.hasSucceeded(v, &last)):
			return nil
		case last.Running:
			return fmt.Errorf("okapi follow %s has not ended yet: see okapi follow status", last.Action)
		case r.Rejected != "":
			return errors.New(r.Rejected)
		}
		if !c.records.hasRemovedTrialIn(v) { // An undo to a new source must not revive a trial.
			r.dropRemovedFlags(v)
		}
		number++
		r.Cutover = Attempt{Number: number, Action: action, Undos: last.Undos, Cluster: c.records.Cluster, Running: true, Fence: last.Fence.nextIn(v)}
		asked = &ActiveAttempt{r.Cutover, c.records, TermOf(v), servers}
		return nil
	})
	if err == nil && asked != nil {
		pending = asked
	}
	c.asked <- pending
	return number, err
}

// hasSucceeded reports whether an Attempt has made its last step.
func (c *Cutover) hasSucceeded(v state.View, a *Attempt) bool {
	phase := c.steps.Phase(v)
	if a.Action == Finish {
		return a.Begun && phase == command.NotFollowing
	}
	return a.Begun && (phase == command.Following || phase == command.Copying)
}

// Run drives Attempts while the member leads, until ctx ends.
func (c *Cutover) Run(ctx context.Context) {
	defer c.stopped.Store(true)
	for ctx.Err() == nil {
		if err := errors.Join(c.records.Publish(ctx), c.Drive(ctx)); err != nil {
			c.log.Debug("a cutover is not settled yet", "reason", err)
		}
		select {
		case <-ctx.Done():
		case <-c.wake:
		case <-time.After(RetryInterval):
		}
	}
}

// Drive takes the present Attempt as far as it can. It also settles what a leader of an earlier release has left.
func (c *Cutover) Drive(ctx context.Context) error {
	a, isHalfway := &ActiveAttempt{Records: c.records}, false
	asked := <-c.asked
	c.records.member.Read(func(v state.View) {
		r, _ := c.records.In(v)
		a.Attempt, a.Term, isHalfway = r.Cutover, TermOf(v), c.steps.Phase(v) > command.Following
	})
	c.asked <- nil
	if !c.records.member.Leads() || !a.Running && !isHalfway {
		return nil
	}
	paused, failure := time.Duration(0), errLeaderChanged
	if asked != nil && asked.Term == a.Term {
		if paused, failure = c.advance(ctx, asked); failure != nil { // The command may have gone.
			c.log.Warn("a cutover has failed", "action", a.Action, "reason", failure)
		}
	}
	return a.InTurn(
		func() error { return c.conclude(ctx, a, paused, failure) },
		func() error {
			if !a.Begun && !isHalfway {
				return nil
			}
			return c.settle(ctx, a)
		},
		func() error { return a.Note(ctx, func(state.View) { a.Running, a.Unsettled, a.Held = false, "", nil }) },
	)
}

// settle records its error, so that all members can show it.
func (c *Cutover) settle(ctx context.Context, a *ActiveAttempt) error {
	err := c.steps.Settle(ctx, a)
	if err == nil {
		return nil
	}
	return errors.Join(err, a.Note(ctx, func(state.View) { a.Running, a.Unsettled = true, err.Error() }))
}

func (c *Cutover) advance(ctx context.Context, a *ActiveAttempt) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(InTerm(ctx, a.Term), advanceTimeout)
	defer cancel()
	if a.Action == Finish {
		return c.steps.Finish(ctx, a)
	}
	return c.steps.Undo(ctx, a)
}

// conclude ends the steps by an entry of the log, and then records their outcome. An Attempt that only settle has
// failed for has both already.
func (c *Cutover) conclude(ctx context.Context, a *ActiveAttempt, paused time.Duration, failure error) error {
	if a.Unsettled != "" {
		return nil
	}
	err := a.Note(ctx, func(v state.View) {
		a.Fence, a.Held, a.PausedMS = a.Fence.nextIn(v), nil, max(a.PausedMS, paused.Milliseconds())
	})
	if err != nil {
		return err
	}
	return a.Note(ctx, func(v state.View) {
		if a.Failure == "" && !c.hasSucceeded(v, &a.Attempt) {
			a.Failure = cmp.Or(failure, errLeaderChanged).Error()
		}
	})
}

// Begin records that the Attempt may change something from now on.
func (a *ActiveAttempt) Begin(ctx context.Context) error {
	return a.Note(ctx, func(state.View) {
		if a.Begun = true; a.Action == Undo {
			a.Undos++
		}
	})
}

// IsInherited reports whether --force-new-cluster has taken the Attempt from another cluster, which may have ended it.
func (a *ActiveAttempt) IsInherited() bool { return a.Cluster != 0 && a.Cluster != a.Records.Cluster }

// Note reads the Attempt again, lets change set its fields, and stores them. It fails in a later term.
func (a *ActiveAttempt) Note(ctx context.Context, change func(state.View)) error {
	return a.Records.Update(ctx, func(v state.View, r *Record) error {
		if TermOf(v) != a.Term || r.Cutover.Number != a.Number {
			return errLeaderChanged
		}
		a.Attempt = r.Cutover
		change(v)
		if r.Cutover = a.Attempt; a.Action == Finish && !a.Running && a.Failure == "" {
			r.GivenUp = nil
		}
		return nil
	})
}

// InTurn makes steps until one fails, or the term ends. Requests to the source have no term, so a former leader must
// stop by itself.
func (a *ActiveAttempt) InTurn(steps ...func() error) error {
	for _, step := range steps {
		if err := InTurn(a.checkTerm, step); err != nil {
			return err
		}
	}
	return nil
}

func (a *ActiveAttempt) checkTerm() (err error) {
	a.Records.member.Read(func(v state.View) {
		if TermOf(v) != a.Term {
			err = errLeaderChanged
		}
	})
	return err
}

// InTurn makes steps until one fails.
func InTurn(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
