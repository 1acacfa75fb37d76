package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// deletions holds back commands that delete many plain keys, until all members have prepared them: see state.Prepared
// and docs/adr/0032.
//
// Only speed depends on it. A member without a preparation applies the command more slowly, to the same state. So
// the command is proposed even if a queue is full, a frame is lost, or a member runs an older release.
type deletions struct {
	r *Replica
	// held has the commands that wait for runHeld. When it is full, a command is proposed at once.
	held chan heldCommand
	// requests has the requests that wait for runPreparer. When it is full, those of other members are dropped.
	requests chan prepareFrame
	// answers has the answers that wait for runHeld. When it is full, they are dropped.
	answers chan prepareFrame
	// number is the Number of the last request. It belongs to runHeld.
	number uint64
}

// heldCommand is a command that may delete many keys.
type heldCommand struct {
	caller  command.Caller
	command command.Command
	// release lets the command go on. It does not block.
	release func()
	since   time.Time
	// ended is closed when the caller has an outcome or has given up. It is nil if no caller waits.
	ended <-chan struct{}
}

// prepareFrame is a request to prepare, or its answer. The sender may be this member.
type prepareFrame struct {
	from uint64
	consensus.Prepare
}

const (
	// deletionQueueMax is the capacity of each queue.
	deletionQueueMax = 32
	// heldTimeMax is how long a command may wait behind other large deletions, and still be prepared. It also limits
	// awaitEnd.
	heldTimeMax = 2 * time.Second
	// deadlineMargin is how long before its caller's deadline a command stops waiting. So it is done even if its
	// preparation takes too long, and before the command that the caller sends after the deadline.
	deadlineMargin = 250 * time.Millisecond
	// preparedTimeMax is how long a member keeps a preparation that no command uses.
	preparedTimeMax = 10 * time.Second
	// prepareKeyBytesMax limits Key and End of a range together. A range with longer ones is not prepared.
	prepareKeyBytesMax = 16 << 10
)

func newDeletions(r *Replica) *deletions {
	return &deletions{
		r: r, held: make(chan heldCommand, deletionQueueMax), requests: make(chan prepareFrame, deletionQueueMax),
		answers: make(chan prepareFrame, deletionQueueMax), number: consensus.FirstCommand(r.opts.Incarnation),
	}
}

// mayBeLarge reports whether a command should be held. Only commands of etcd's API are held. All others must stay in
// the order in which they were submitted.
func (d *deletions) mayBeLarge(from command.Protocol, c command.Command) (large bool) {
	if from != command.Etcd {
		return false
	}
	if revoke, ok := c.(*command.LeaseRevoke); ok {
		return d.r.store.MayBeLargeLease(revoke.ID)
	}
	return state.HasRangeDelete(c) && d.hasLargeRange(c)
}

func (d *deletions) hasLargeRange(c command.Command) (large bool) {
	d.r.store.Read(func(v state.View) { large = v.HasLargeRangeDelete(c) })
	return large
}

// awaitPrepared waits until a command is prepared, or ctx ends, or its deadline is deadlineMargin away. ended is as in
// heldCommand.
func (d *deletions) awaitPrepared(ctx context.Context, caller command.Caller, c command.Command, ended <-chan struct{}) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-deadlineMargin))
		defer cancel()
	}
	released := make(chan struct{})
	if ctx.Err() != nil || !d.hold(heldCommand{caller: caller, command: c, release: func() { close(released) }, ended: ended}) {
		return
	}
	select {
	case <-released:
	case <-ctx.Done():
	case <-d.r.stopped:
	}
}

// holdExpiry is consensus.Options.HoldExpiry.
func (d *deletions) holdExpiry(lease int64, c consensus.EncodedCommand) bool {
	return d.r.store.MayBeLargeLease(lease) && d.hold(heldCommand{command: &command.Expire{ID: lease}, release: func() { d.r.proposals.put(c) }})
}

// hold takes a command, and releases it later. It returns false if too many are held. It does not block.
func (d *deletions) hold(c heldCommand) bool {
	c.since = d.r.opts.Clock.Now()
	select {
	case d.held <- c:
		return true
	default:
		return false
	}
}

// receive takes a request or an answer. It does not block.
func (d *deletions) receive(f prepareFrame) {
	queue := d.requests
	if f.Done {
		queue = d.answers
	}
	select {
	case queue <- f:
	default: // dropped; the wait for the answer has a time limit
	}
}

// runHeld releases the held commands, one after the other.
func (d *deletions) runHeld(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-d.held:
			deletion, isLarge := d.deletionOf(&c)
			if isLarge {
				d.askAll(ctx, deletion)
			}
			c.release()
			if isLarge && c.ended != nil {
				d.awaitEnd(ctx, c.ended)
			}
		}
	}
}

// deletionOf returns what to prepare for a command. It returns false if there is nothing to prepare. For example, the
// caller may not delete these keys, or an earlier command has deleted them.
func (d *deletions) deletionOf(c *heldCommand) (deletion state.Deletion, isLarge bool) {
	select {
	case <-c.ended:
		return deletion, false
	default:
	}
	if d.r.opts.Clock.Now().Sub(c.since) > heldTimeMax {
		return deletion, false
	}
	d.r.store.Read(func(v state.View) { deletion, isLarge = v.LargeDeletion(&c.caller, c.command) })
	return deletion, isLarge && len(deletion.Key)+len(deletion.End) <= prepareKeyBytesMax
}

// askAll has all members prepare a deletion. It waits for this member first. Then it waits for the others, at most as
// long as this member took, plus one tick.
func (d *deletions) askAll(ctx context.Context, deletion state.Deletion) {
	r, began := d.r, d.r.opts.Clock.Now()
	for len(d.answers) > 0 {
		<-d.answers // a late answer to an earlier request
	}
	d.number++
	request := consensus.Prepare{Number: d.number, Deletion: deletion}
	missing := map[uint64]bool{r.opts.ID: true}
	for _, m := range r.store.Members().Members {
		if m.ID != r.opts.ID {
			missing[m.ID] = true
			r.transport.SendBulk(m.ID, request.Encode()) // behind the entries, which may write the keys
		}
	}
	own := d.requests
	timer := r.opts.Clock.NewTimer(preparedTimeMax) // by then, the first members drop their preparations
	defer timer.Stop()
	for len(missing) > 0 {
		select {
		case <-ctx.Done():
			return
		case <-timer.C():
			return
		case own <- prepareFrame{r.opts.ID, request}:
			own = nil
		case a := <-d.answers:
			if a.Number != request.Number {
				continue
			}
			if delete(missing, a.from); a.from == r.opts.ID {
				timer.Reset(r.opts.Clock.Now().Sub(began) + time.Duration(r.opts.TickMS)*time.Millisecond)
			}
		}
	}
}

// awaitEnd waits for the outcome of a prepared command, because the next preparation would replace that command's.
func (d *deletions) awaitEnd(ctx context.Context, ended <-chan struct{}) {
	timer := d.r.opts.Clock.NewTimer(heldTimeMax)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C():
	case <-ended:
	}
}

// runPreparer prepares the deletions that members ask for, one after the other, and answers.
func (d *deletions) runPreparer(ctx context.Context) error {
	r := d.r
	unused := r.opts.Clock.NewTimer(preparedTimeMax)
	unused.Stop()
	defer unused.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-unused.C():
			r.store.DropPrepared()
		case request := <-d.requests:
			r.store.Prepare(request.Deletion)
			unused.Reset(preparedTimeMax)
			if answer := (consensus.Prepare{Number: request.Number, Done: true}); request.from == r.opts.ID {
				d.receive(prepareFrame{request.from, answer})
			} else {
				r.transport.Send(request.from, answer.Encode())
			}
		}
	}
}
