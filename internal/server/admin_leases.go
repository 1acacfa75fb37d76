package server

import (
	"context"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
)

// clientLeases has what the member knows about sessions and leases besides the state. It implements admin.Leases.
type clientLeases struct {
	leases
	m       *member
	cluster clusterAdmin
}

// TryGrant implements admin.Leases.
func (c clientLeases) TryGrant(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, done func(state.Result, error)) error {
	return c.cluster.TrySubmit(caller, grant, replica.ContextCall(ctx.Err), done)
}

// Subscribe implements admin.Leases.
func (c clientLeases) Subscribe(fn func(state.Publication)) (cancel func()) {
	_, cancel = c.m.replica.Store().Subscribe(fn)
	return cancel
}

// Connections implements admin.Leases.
func (c clientLeases) Connections() map[int64]admin.Connection {
	all := make(map[int64]admin.Connection)
	if c.m.usage.connections == nil {
		return all
	}
	for _, one := range c.m.usage.connections() {
		all[one.Session] = admin.Connection{
			Member: c.m.Config.Name, Address: one.Address.String(), Since: one.Since.UTC(), Watches: one.Watches, Identities: one.Identities,
		}
	}
	return all
}
