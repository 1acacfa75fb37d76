package follow

import (
	"cmp"
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// pendingMax is how many commands are proposed and not applied yet.
const pendingMax = 1024

// proposer proposes commands in order, and does not wait for each. pendingMax limits how many are pending.
type proposer struct {
	member Member
	// room limits the pending commands, and failed gets the error of the first one that was not done.
	room   chan struct{}
	failed chan error
}

func newProposer(m Member) *proposer {
	return &proposer{member: m, room: make(chan struct{}, pendingMax), failed: make(chan error, 1)}
}

// submit proposes a command. check returns an error if its outcome means that the copy cannot go on.
func (p *proposer) submit(ctx context.Context, cmd command.Command, check func(state.Code) error) error {
	select {
	case p.room <- struct{}{}:
	case err := <-p.failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
	var caller command.Caller
	if c, is := cmd.(*command.Replay); is {
		caller.Session = c.Session // for the history
	}
	err := p.member.Submit(caller, cmd, func(r state.Result, err error) {
		if err == nil {
			err = check(r.Code)
		}
		if err != nil {
			select {
			case p.failed <- err:
			default:
			}
		}
		<-p.room
	})
	if err != nil {
		<-p.room
	}
	return err
}

// settle waits until everything that was proposed is applied.
func (p *proposer) settle(ctx context.Context) error {
	for range pendingMax {
		select {
		case p.room <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for range pendingMax {
		<-p.room
	}
	return p.problem()
}

// problem returns the error of the first command that was not done, or nil.
func (p *proposer) problem() error {
	select {
	case err := <-p.failed:
		return err
	default:
		return nil
	}
}

// errStale says that a command was made for an earlier term or state.
var errStale = errors.New("another member of okapi leads now: try again")

// propose proposes one command, and waits until it is applied.
func propose(ctx context.Context, m Member, c command.Command) error {
	outcome := make(chan error, 1)
	err := m.Submit(command.Caller{}, c, func(r state.Result, err error) {
		if err == nil && r.Code == state.Stale {
			err = errStale
		}
		outcome <- cmp.Or(err, expectOK(r.Code))
	})
	if err != nil {
		return err
	}
	select {
	case err = <-outcome:
		return err
	case <-ctx.Done():
		return command.TimedOut
	}
}
