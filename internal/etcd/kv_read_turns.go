package etcd

import (
	"context"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
)

// longScansMax reads of a connection get more than one turn at a time. Each holds a growing result.
const longScansMax = 4

// inTurns returns a read that takes turns if it is long.
func (k *kvServer) inTurns(ctx context.Context, who *command.Caller, read func(state.View) state.Code) func(state.View) state.Code {
	return func(v state.View) state.Code {
		scan := &budget.Scan{Turns: k.scans, Long: clientOf(ctx).longScans, Flow: fair.Flow{User: who.User, Connection: who.Connection}}
		defer scan.End()
		v.Yield, v.Aside = scan.Begin(v.Yield, v.Aside)
		return read(v)
	}
}
