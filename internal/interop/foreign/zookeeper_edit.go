package foreign

import (
	"context"
	"fmt"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkEditAttempts is how often an Edit is tried if others change its znodes at the same moment.
const zkEditAttempts = 10

// Edit implements admin.ForeignData. The Edit becomes one multi, which changes all or nothing. A multi cannot change
// the access list of a znode that exists: those are changed after it, one by one.
func (z *zooKeeper) Edit(ctx context.Context, e *command.Edit) (revision int64, err error) {
	for i := range e.Items {
		if err := wantsZnode(e.Items[i].Node, 0); err != nil {
			return 0, err
		}
	}
	x, err := z.exchange(ctx)
	if err != nil {
		return 0, notDone(err.Error())
	}
	defer x.end()
	for attempt := 1; ; attempt++ {
		p := zkEditPlan{Edit: e}
		if err := p.read(ctx, x); err != nil {
			return 0, notDone(err.Error())
		}
		if r := p.build(); r.Code != state.OK {
			return 0, admin.RefuseEdit(r, e)
		}
		if p.plan.RaisesMore && len(e.Items) > 1 {
			return 0, tooLarge("jute.maxbuffer")
		}
		r, err := p.change(ctx, x)
		if err != nil {
			return 0, err
		}
		// The plan was made for znodes that have changed since. Whether the Edit is still allowed, the next plan says.
		outdated := r.Code == state.BadVersion || r.Code == state.NoNode || r.Code == state.NodeExists
		if outdated && attempt < zkEditAttempts {
			continue
		}
		if outdated {
			r.Code = state.Changed
		}
		if r.Code != state.OK {
			return 0, x.refuseEdit(ctx, r, e)
		}
		if !p.plan.RaisesMore {
			return 0, p.changeACLs(ctx, x)
		}
	}
}

// change sends the multi. The Detail of a refusal begins with the index of the item.
func (p *zkEditPlan) change(ctx context.Context, x *zkExchange) (r state.Result, err error) {
	if len(p.plan.Items) == 0 {
		return r, nil
	}
	a, err := x.change(ctx, &p.plan.Multi)
	if err != nil {
		return r, err
	}
	if a.Err != jute.CodeOK {
		return refusedChange(a.Err, p.plan.Items[0]), nil
	}
	var in jute.Reader
	in.Reset(a.body)
	for _, item := range p.plan.Items {
		var head jute.MultiHeader
		if head.Decode(&in); head.Type != jute.OpError { // If one has failed, all are errors.
			break
		}
		var failed jute.ErrorResponse
		failed.Decode(&in)
		if failed.Err != jute.CodeOK && failed.Err != jute.CodeRuntimeInconsistency {
			return refusedChange(failed.Err, item), nil
		}
	}
	return r, in.Err()
}

// changeACLs changes the access lists of znodes that existed.
func (p *zkEditPlan) changeACLs(ctx context.Context, x *zkExchange) error {
	for _, i := range p.plan.NewACLs {
		it := &p.Items[i]
		a, err := x.change(ctx, &command.SetACL{Path: it.Name, ACL: it.ACL, Version: p.plan.Aversion(it.Name)})
		if err == nil && a.Err != jute.CodeOK {
			r := refusedChange(a.Err, i)
			if r.Code == state.BadVersion {
				r.Code = state.Changed
			}
			err = x.refuseEdit(ctx, r, p.Edit)
		}
		if err != nil && len(p.plan.Items) > 0 {
			return admin.PartlyDone(fmt.Sprintf("the values are written, and the ACL of %s is not: %v", it.Name, err), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refusedChange returns the result for an item whose change the ZooKeeper refuses.
func refusedChange(code jute.ErrorCode, item int) state.Result {
	known, is := map[jute.ErrorCode]state.Code{
		jute.CodeNoNode: state.NoNode, jute.CodeNodeExists: state.NodeExists, jute.CodeBadVersion: state.BadVersion, jute.CodeNotEmpty: state.NotEmpty,
		jute.CodeNoAuth: state.NoAuth, jute.CodeInvalidACL: state.InvalidACL, jute.CodeNoChildrenForEphemerals: state.NoChildrenForEphemerals,
		jute.CodeQuotaExceeded: state.QuotaExceeded, jute.CodeUnimplemented: state.Unimplemented,
	}[code]
	r := state.Result{Code: known, Detail: strconv.Itoa(item)}
	if !is {
		r.Code, r.Detail = state.BadArguments, r.Detail+" "+inWords(code)
	}
	return r
}

// refuseEdit returns the error for an Edit that the server has refused. okapi reports full disks as a quota, because
// ZooKeeper's protocol has no code for them.
func (x *zkExchange) refuseEdit(ctx context.Context, r state.Result, e *command.Edit) error {
	if r.Code == state.QuotaExceeded {
		if answer, _ := askWord(ctx, x.conn.server, "srvr"); zkclient.IsOkapi(answer) { // Without an answer, it counts as a ZooKeeper.
			return admin.RefuseQuotaOrDisk(r, e)
		}
	}
	return admin.RefuseEdit(r, e)
}

// zkRequestBytesMax is the largest request that a ZooKeeper takes, unless its jute.maxbuffer says otherwise.
const zkRequestBytesMax = jute.DefaultMaxFrameBytes

// change sends a request that changes something, once. No other request may be under way.
func (x *zkExchange) change(ctx context.Context, c command.Command) (a zkAnswer, err error) {
	op, body, _ := remote.ZooKeeperRequest(c) // A plan has only operations that ZooKeeper knows.
	if x.conn.readOnly {
		return a, notDone(x.conn.server.Address + " has no connection to a majority of the servers, or is a copy, and serves reads only")
	}
	if len(body) > zkRequestBytesMax-8 { // The header has 8 bytes.
		return a, tooLarge("jute.maxbuffer")
	}
	x.conn.request(op, body)
	if a, err = x.conn.next(); err == nil {
		return a, nil
	}
	x.stop()
	x.z.drop(x.conn)
	x.conn = nil
	return a, unknownOutcome(err.Error())
}
