package recipes

import (
	"context"
	"errors"
	"iter"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Election has one leader at a time. Candidates lead in the order in which they came.
//
// Its counterparts are Curator's LeaderLatch, kazoo's Election, and etcd's concurrency.Election.
type Election struct{ recipe recipe }

// Leader is the candidate that leads an election.
type Leader struct {
	// Value is what the leader has passed to Campaign, such as its address.
	Value string
	// Token is the fencing token of the leader's [Hold].
	Token int64
}

// Election returns the election with a name. It does no I/O.
func (c *Client) Election(name string) *Election { return &Election{c.recipe(name)} }

// Campaign waits until the caller leads. Other clients see value. ctx limits only the wait. The caller leads until the
// context of the hold ends, and resigns with Release.
func (e *Election) Campaign(ctx context.Context, value string) (*Hold, error) {
	attempt := e.recipe.lockAttempt(e.recipe.client.layout.candidate)
	attempt.value = value
	return e.recipe.lock(ctx, "campaign in", attempt)
}

// Run campaigns, and calls lead whenever the caller becomes the leader. The context of lead ends with ctx or with the
// hold, and lead must return then. If the hold was lost, Run logs that and campaigns again. Otherwise it resigns after
// lead has returned, and returns the result of lead. It also returns the error of a campaign, such as that of ctx.
func (e *Election) Run(ctx context.Context, value string, lead func(context.Context, *Hold) error) error {
	for {
		hold, err := e.Campaign(ctx, value)
		if err != nil {
			return err
		}
		err = hold.during(ctx, lead)
		cause := context.Cause(hold.ctx)
		if errors.Is(err, context.Canceled) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return ctx.Err()
		}
		if !errors.Is(cause, ErrLost) {
			return err
		}
		e.recipe.client.settings.Logger.Warn("the leadership is lost: a new campaign begins", "error", cause, "result", err)
	}
}

// Leader returns the current leader, or [ErrNotFound]. To know whether this process leads, use the context of its hold.
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	leader, _, err := e.read(ctx)
	return leader, err
}

// Watch yields the current leader, and then each new one. It may skip a leader that does not last. It yields
// [ErrNotFound] when there is no leader. An error does not end it: see the package's section on watches.
func (e *Election) Watch(ctx context.Context) iter.Seq2[Leader, error] {
	return watchValue(ctx, e.recipe, func(ctx context.Context) (Leader, observation) {
		leader, wait, err := e.read(ctx)
		return leader, observation{revision: leader.Token, value: leader.Value, wait: wait, err: err}
	})
}

// read returns a waiter also with ErrNotFound.
func (e *Election) read(ctx context.Context) (leader Leader, wait store.Waiter, _ error) {
	c := e.recipe.client
	err := e.recipe.do(ctx, "find the leader of", func(ctx context.Context) (err error) {
		for {
			var all []contender
			if all, wait, err = c.contenders(ctx, e.recipe.path, c.layout.candidate); err != nil {
				return err
			}
			if len(all) == 0 {
				return ErrNotFound
			}
			var first store.Entry
			if first, wait, err = c.store.Get(ctx, e.recipe.path+"/"+all[0].Name); err != nil {
				return err
			}
			// On etcd, a candidate that has resigned may be back under the same name, at the end of the line.
			if first.Exists() && (c.layout.isZooKeeper || first.Created == all[0].Created) {
				leader = Leader{Value: string(first.Value), Token: first.Created}
				return nil
			}
		}
	})
	if err != nil && !errors.Is(err, ErrNotFound) {
		wait = nil
	}
	return leader, wait, err
}
