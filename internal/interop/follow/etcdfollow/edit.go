package etcdfollow

import (
	"context"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/remote"
)

// Edit makes the changes of an Edit of keys at the followed etcd, in one txn.
func (f *Forwarder) Edit(ctx context.Context, caller command.Caller, c *command.Edit) (state.Result, error) {
	plan, r := remote.PlanTxn(c)
	f.o.Member.Read(func(v state.View) {
		if i := slices.IndexFunc(c.Items, func(it command.EditItem) bool { return it.Name == "" || v.LogOf(it.Name, "").Tree() }); i >= 0 {
			r = remote.Refuse(i, state.BadArguments, "key is empty, or is that of a znode")
		}
	})
	if r.Code != state.OK {
		return r, nil
	}
	r, err := f.forward(ctx, &caller, c, &plan.Txn)
	if done, is := r.Body.(*state.TxnResult); is && r.Code == state.OK && !done.Succeeded {
		r = plan.Refusal(done)
	}
	if r.Body = nil; r.Code == state.NoSpace {
		return f.afterNoSpace(ctx, plan)
	}
	return r, err
}

// afterNoSpace returns the outcome of an Edit that the etcd has answered with NOSPACE.
func (f *Forwarder) afterNoSpace(ctx context.Context, plan *remote.TxnPlan) (r state.Result, err error) {
	behind := f.Sync(ctx)
	f.o.Member.Read(func(v state.View) {
		r.Revision, err = plan.AppliedAt(func(key string) ([]byte, int64, error) {
			it, _ := state.Browse(v, &command.Caller{}).Item(key, false) // A missing key has the revision 0.
			return it.Data, it.Revision, behind
		})
	})
	if r.Revision == 0 {
		r.Code = state.NoSpace
	}
	return r, err
}
