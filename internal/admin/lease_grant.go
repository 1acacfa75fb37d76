package admin

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// proposeLeased grants a lease, and proposes a command that attaches an item to it. It returns the result of the
// command, or that of a grant that has failed.
//
// The command does not wait for the grant, so both usually share one round trip and one sync. That is safe, because
// the command changes nothing without its lease. The grant has its outcome before this returns, unless ctx ends. So the
// caller can revoke an unused lease.
func (h leaseHandlers) proposeLeased(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, c command.Command) (state.Result, error) {
	var granted outcome
	ended := make(chan outcome, 1)
	switch err := h.TryGrant(ctx, caller, grant, func(r state.Result, err error) { ended <- outcome{r, err} }); {
	case errors.Is(err, command.Overloaded):
		granted.result, granted.err = h.data.Propose(ctx, caller, grant)
	case err != nil:
		granted.err = err
	default:
		result, err := h.data.Propose(ctx, caller, c)
		select {
		case granted = <-ended:
		case <-ctx.Done():
			granted.err = command.TimedOut
		}
		if err != nil || result.Code != state.LeaseNotFound {
			return result, err
		}
	}
	if granted.err != nil || granted.result.Code != state.OK {
		return granted.result, granted.err
	}
	return h.data.Propose(ctx, caller, c)
}

// outcome is how a command has ended.
type outcome struct {
	result state.Result
	err    error
}
