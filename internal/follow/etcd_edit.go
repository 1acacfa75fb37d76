package follow

import (
	"context"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/remote"
)

// Edit makes the changes of an Edit of keys at the followed etcd, in one txn.
func (f *EtcdForwarder) Edit(ctx context.Context, caller command.Caller, c *command.Edit) (state.Result, error) {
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
	r.Body = nil
	return r, err
}
