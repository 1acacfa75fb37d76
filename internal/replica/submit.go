package replica

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// DefaultBudgetBytes limits the size of all etcd commands that have no outcome yet at one member. Clients with more get
// "too many requests".
const DefaultBudgetBytes = 256 << 20

// Submit submits a command and returns at once. If it returns nil, done is called exactly once: with the result when
// the command is applied here, or with an error that is a command.Outcome. done must not block.
//
// Results come in the order of the log, one after the other. Only the result of a membership change comes later: when
// the members that leave are not needed any more.
//
// The caller limits how many commands it has pending.
func (r *Replica) Submit(caller command.Caller, cmd command.Command, done func(state.Result, error)) error {
	return r.submit(caller, cmd, nil, done)
}

// submit is Submit for a command that is not done if its call ends before its turn. call may be nil.
func (r *Replica) submit(caller command.Caller, cmd command.Command, call command.Call, done func(state.Result, error)) error {
	p := command.Proposal{ID: command.ID{Member: r.opts.ID}, Caller: caller, Command: cmd}
	size := command.Size(&p) // an upper limit
	if limit := r.maxBytes(cmd); !r.accepts(size, limit) && !r.accepts(len(command.AppendProposal(nil, &p)), limit) {
		return r.refuse(caller, cmd, command.TooLarge)
	}
	if r.opts.Admit != nil {
		if err := r.opts.Admit(caller.Protocol, cmd, size); err != nil {
			return r.refuse(caller, cmd, err)
		}
	}
	if command.Grows(cmd) && r.Status().DiskFull {
		return r.refuse(caller, cmd, command.DiskFull)
	}
	if r.opts.OnSubmit != nil {
		done = r.opts.OnSubmit(caller, cmd, done)
	}
	work, scanWork := int64(0), r.store.ScanWork(cmd)
	p.ID.Number, work = r.waiters.AddClient(caller.Connection, scanWork, done)
	select {
	case <-r.stopped:
		// Run may have answered all callers before this one was registered.
		if r.waiters.Withdraw(p.ID.Number) {
			return command.Stopped
		}
		return nil
	default:
	}
	encoded := consensus.Encode(&p, size)
	encoded.Call, encoded.Work, encoded.ScanWork = call, work, scanWork
	r.proposals.put(encoded)
	return nil
}

// refuse tells Options.OnSubmit of a refused command, and returns the error.
func (r *Replica) refuse(caller command.Caller, cmd command.Command, why error) error {
	if r.opts.OnSubmit != nil {
		r.opts.OnSubmit(caller, cmd, func(state.Result, error) {})(state.Result{}, why)
	}
	return why
}

// TrySubmit is Submit within the budget of pending commands. It returns command.Overloaded for a command that has to
// wait, and so needs Propose: while the budget is used up, or if the command deletes many keys.
func (r *Replica) TrySubmit(caller command.Caller, cmd command.Command, call command.Call, done func(state.Result, error)) error {
	size := r.cost(caller, cmd)
	if r.deletions.mayBeLarge(caller.Protocol, cmd) || !r.budget.TryAcquire(size) {
		return command.Overloaded
	}
	return r.submitPaid(caller, cmd, call, size, done)
}

// cost is how much of the budget a command takes.
func (r *Replica) cost(caller command.Caller, cmd command.Command) int64 {
	return min(int64(command.Size(&command.Proposal{Caller: caller, Command: cmd})), r.opts.BudgetBytes)
}

// submitPaid is Submit for a command that has its part of the budget. It returns that part at the end.
func (r *Replica) submitPaid(caller command.Caller, cmd command.Command, call command.Call, size int64, done func(state.Result, error)) error {
	err := r.submit(caller, cmd, call, func(res state.Result, err error) {
		r.budget.Release(size)
		if err != nil {
			r.opts.Metrics.ProposalsFailed.Inc()
		}
		done(res, err)
	})
	if err != nil {
		r.budget.Release(size)
		r.opts.Metrics.ProposalsFailed.Inc()
	}
	return err
}

// Propose submits a command and waits for its result. If the budget of pending commands is used up, it first waits for
// that. A command that deletes many keys also waits until the members have prepared it. The error is a command.Outcome.
func (r *Replica) Propose(ctx context.Context, caller command.Caller, cmd command.Command) (state.Result, error) {
	type outcome struct {
		result state.Result
		err    error
	}
	size := r.cost(caller, cmd)
	if err := r.budget.Acquire(ctx, caller.Flow(), size); err != nil {
		r.opts.Metrics.ProposalsFailed.Inc()
		return state.Result{}, command.Overloaded
	}
	if r.deletions.mayBeLarge(caller.Protocol, cmd) {
		ended := make(chan struct{})
		defer close(ended)
		r.deletions.awaitPrepared(ctx, caller, cmd, ended)
		if ctx.Err() != nil { // The caller may have written keys of the range since it gave up.
			r.budget.Release(size)
			r.opts.Metrics.ProposalsFailed.Inc()
			return state.Result{}, command.TimedOut
		}
	}
	done := make(chan outcome, 1)
	if err := r.submitPaid(caller, cmd, ContextCall(ctx.Err), size, func(res state.Result, err error) { done <- outcome{res, err} }); err != nil {
		return state.Result{}, err
	}
	select {
	case o := <-done:
		if errors.Is(o.err, command.NotDone) && ctx.Err() != nil {
			o.err = command.TimedOut
		}
		return o.result, o.err
	case <-ctx.Done():
		r.opts.Metrics.ProposalsFailed.Inc()
		return state.Result{}, command.TimedOut
	}
}

// ContextCall is the Err method of a call's context.
type ContextCall func() error

// Done implements command.Call.
func (err ContextCall) Done() bool { return err() != nil }
