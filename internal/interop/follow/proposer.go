package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// PendingMax is how many commands are proposed and not applied yet.
const PendingMax = 1024

// Proposer proposes commands in order, and does not wait for each. PendingMax limits how many are pending. After a
// command has failed, all methods return its error: later failures are only its effects.
type Proposer struct {
	member Member
	// room limits the pending commands.
	room    chan struct{}
	failure atomic.Pointer[error]
}

// NewProposer returns a Proposer with no pending command.
func NewProposer(m Member) *Proposer {
	return &Proposer{member: m, room: make(chan struct{}, PendingMax)}
}

// Submit proposes a command. check returns an error if its outcome means that the copy cannot go on.
func (p *Proposer) Submit(ctx context.Context, cmd command.Command, check func(state.Code) error) error {
	if err := p.Problem(); err != nil {
		return err
	}
	select {
	case p.room <- struct{}{}:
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
			p.failure.CompareAndSwap(nil, new(err))
		}
		<-p.room
	})
	if err != nil {
		<-p.room
	}
	return err
}

// Settle waits until everything that was proposed is applied.
func (p *Proposer) Settle(ctx context.Context) error {
	for range PendingMax {
		select {
		case p.room <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for range PendingMax {
		<-p.room
	}
	return p.Problem()
}

// Problem returns the error of the first command that was not done, or nil.
func (p *Proposer) Problem() error {
	if err := p.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// ErrStale says that a command was made for an earlier term or state.
var ErrStale = errors.New("another member of okapi leads now: try again")

// Propose proposes one command, and waits until it is applied.
func Propose(ctx context.Context, m Member, c command.Command) error {
	outcome := make(chan error, 1)
	err := m.Submit(command.Caller{}, c, func(r state.Result, err error) {
		if err == nil && r.Code == state.Stale {
			err = ErrStale
		}
		outcome <- cmp.Or(err, ExpectOK(r.Code))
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

// ChunkBytes and ChunkChanges limit the changes of one command.
const (
	ChunkBytes   = 256 << 10
	ChunkChanges = 256
)

// These errors say why a cluster can never copy an etcd.
var (
	ErrKeysInTree = errors.New("the etcd has keys below the prefix of okapi's znodes, now or in its history: " +
		"if they are deleted, write another key there and run etcdctl compaction at its revision. " +
		"Otherwise start okapi with a new data directory and another --tree-prefix. " + AdviceKeepDirectory)
	ErrOwnRevisions = errors.New("the revision of this cluster is already above that of the etcd: remove the flag here, " +
		"and follow it with a new data directory. " + AdviceKeepDirectory)
)

// ExpectOK returns an error if a command was refused. Only then does the copy lack something.
func ExpectOK(code state.Code) error {
	switch code {
	case state.OK:
		return nil
	case state.TreeConflict:
		return ErrKeysInTree
	case state.FutureRevision:
		return ErrOwnRevisions
	}
	return fmt.Errorf("a change of the copy was refused: %v", code)
}
