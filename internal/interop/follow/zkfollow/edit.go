package zkfollow

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Edit makes the changes of an Edit at the followed ZooKeeper: all or none, but new ACLs of existing znodes follow one
// by one. The result is as if this cluster had made them. The ZooKeeper checks its ACLs for the caller's identities.
func (f *Forwarder) Edit(ctx context.Context, caller command.Caller, c *command.Edit) (state.Result, error) {
	if err := f.refusal(); err != nil {
		return state.Result{}, err
	}
	var refused state.Result
	if f.o.Member.Read(func(v state.View) { refused.Code = v.Authorize(&caller, c) }); refused.Code != state.OK {
		return refused, nil
	}
	r, err := f.openSession(ctx)
	session, is := r.Body.(*state.SessionResult)
	if errors.Is(err, command.NoLeader) {
		if !f.Available() {
			return r, errCutOff
		}
		wait.Sleep(ctx, fastRetryInterval) // A job tries again at once.
	}
	if err != nil || !is {
		return r, err
	}
	own := command.Caller{Protocol: command.ZooKeeper, Session: session.ID, Generation: session.Generation, Identities: caller.Identities}
	f.editSessions.Store(session.ID, true)
	defer func() { f.closeSession(own) }()
	// The copy has the session, and so all earlier changes. A plan on an older one could inherit an open ACL.
	return f.planAndSend(ctx, &caller, &own, c)
}

// openSession opens the session of an Edit. If ctx ends first, the session is closed as soon as it is open. Otherwise
// it would block a cutover until it expires.
func (f *Forwarder) openSession(ctx context.Context) (state.Result, error) {
	const timeoutMS = 30_000
	open := &command.OpenSession{ID: f.newSessionID(), Timeout: timeoutMS}
	return f.proposeOr(ctx, command.Caller{Protocol: command.ZooKeeper}, open, func(late state.Result) {
		if session, is := late.Body.(*state.SessionResult); is {
			f.closeSession(command.Caller{Protocol: command.ZooKeeper, Session: session.ID, Generation: session.Generation})
		}
	})
}

// closeSession closes the session of an Edit, and does not wait.
func (f *Forwarder) closeSession(own command.Caller) {
	own.Sequence++
	if f.Submit(own, &command.CloseSession{}, func(state.Result, error) { f.editSessions.Delete(own.Session) }) != nil {
		f.editSessions.Delete(own.Session) // It expires.
	}
}

// planAndSend makes an Edit in the session own. If another client has changed a znode since the plan, the copy has that
// change by the time of the answer. The next plan then checks the conditions of the Edit again.
func (f *Forwarder) planAndSend(ctx context.Context, caller, own *command.Caller, c *command.Edit) (state.Result, error) {
	for began, conflicts := time.Now(), 0; ; {
		var plan *remote.MultiPlan
		var refused state.Result
		f.o.Member.Read(func(v state.View) { plan, refused = planEdit(v, caller, c) })
		switch {
		case refused.Code != state.OK || len(plan.Items)+len(plan.NewACLs) == 0:
			return refused, nil
		case plan.RaisesMore && len(c.Items) > 1:
			return refused, command.TooLarge
		}
		switch r, err := f.sendPlan(ctx, own, plan, c); {
		case err == nil && r.Code == state.Changed && conflicts+1 < conflictsMax:
			conflicts++
		case err != nil || r.Code != state.OK || !plan.RaisesMore:
			return r, err
		case time.Since(began) >= raiseMax:
			return state.Result{}, command.NotDone
		}
	}
}

// raiseMax is how long one request raises a sequence counter. The same request then goes on.
const raiseMax = 2 * time.Second

// conflictsMax is how many plans of one Edit may fail because the ZooKeeper's znodes are not those of the copy.
const conflictsMax = 16

// sendPlan sends the multi, and then each new ACL.
func (f *Forwarder) sendPlan(ctx context.Context, own *command.Caller, plan *remote.MultiPlan, c *command.Edit) (r state.Result, err error) {
	if len(plan.Items) > 0 {
		own.Sequence++
		if r, err = f.sendMulti(ctx, *own, plan); err != nil || r.Code != state.OK {
			return r, err
		}
	}
	for n, i := range plan.NewACLs {
		own.Sequence++
		if r, err = f.setACL(ctx, *own, &c.Items[i]); err == nil && r.Code == state.OK {
			continue
		}
		if r.Detail = strconv.Itoa(i); n > 0 || len(plan.Items) > 0 {
			err = fmt.Errorf("%w: the values are written, and the ACL of %s may not be", command.Unknown, c.Items[i].Name)
		}
		break
	}
	return r, err
}

func (f *Forwarder) sendMulti(ctx context.Context, own command.Caller, plan *remote.MultiPlan) (state.Result, error) {
	r, err := f.propose(ctx, own, &plan.Multi)
	if multi, is := r.Body.(*state.MultiResult); is && r.Code != state.OK {
		at := slices.IndexFunc(multi.Codes, func(code state.Code) bool { return code == r.Code })
		r.Detail = strconv.Itoa(plan.Items[max(at, 0)])
		if r.Code == state.BadVersion || r.Code == state.NoNode || r.Code == state.NodeExists {
			r.Code = state.Changed
		}
	}
	r.Body = nil
	return r, err
}

// setACL changes the ACL of an item. A multi cannot do that.
func (f *Forwarder) setACL(ctx context.Context, caller command.Caller, it *command.EditItem) (state.Result, error) {
	c := &command.SetACL{Path: it.Name, ACL: it.ACL, Version: -1}
	if it.If == command.IfUnchanged {
		c.Version = it.Aversion
	}
	r, err := f.propose(ctx, caller, c)
	if r.Body = nil; r.Code == state.BadVersion {
		r.Code = state.Changed
	}
	return r, err
}

// newSessionID returns the id of a new session. Its first byte is the number of this observer, as in ZooKeeper.
func (f *Forwarder) newSessionID() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	b[0] = byte(f.id)
	return int64(binary.BigEndian.Uint64(b[:]))
}

// propose is Submit for a caller that waits.
func (f *Forwarder) propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	return f.proposeOr(ctx, caller, c, func(state.Result) {})
}

// proposeOr is propose that gives late a result which comes after ctx has ended. late runs in its own goroutine,
// because a callback of Submit must not block.
func (f *Forwarder) proposeOr(ctx context.Context, caller command.Caller, c command.Command, late func(state.Result)) (state.Result, error) {
	type outcome struct {
		result state.Result
		err    error
	}
	done := make(chan outcome, 1)
	var isDecided atomic.Bool // by the outcome or the end of ctx, whichever comes first
	if err := f.Submit(caller, c, func(r state.Result, err error) {
		if done <- (outcome{r, err}); isDecided.Swap(true) {
			context.AfterFunc(ctx, func() { late(r) })
		}
	}); err != nil {
		return state.Result{}, err
	}
	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
	}
	if !isDecided.Swap(true) {
		return state.Result{}, command.TimedOut
	}
	o := <-done
	return o.result, o.err
}

// planEdit plans an Edit on the copy, or returns why it is refused.
func planEdit(v state.View, caller *command.Caller, c *command.Edit) (*remote.MultiPlan, state.Result) {
	if code := v.Authorize(caller, c); code != state.OK {
		return nil, state.Result{Code: code}
	}
	if i := slices.IndexFunc(c.Items, func(it command.EditItem) bool { return !it.Node }); i >= 0 {
		return nil, remote.Refuse(i, state.FollowsZooKeeper, "keys cannot be changed together with znodes of the followed ZooKeeper")
	}
	plan, r := remote.PlanMulti(c, remote.ZnodesOf(v))
	if r.Code != state.OK {
		return nil, r
	}
	plan.CreateWithNewACLs()
	for _, i := range plan.NewACLs { // The ZooKeeper would refuse these only after the multi.
		if code := v.MaySetACL(caller, &c.Items[i]); code != state.OK && len(plan.Items)+len(plan.NewACLs) > 1 {
			return nil, remote.Refuse(i, code, "")
		}
	}
	return plan, r
}
