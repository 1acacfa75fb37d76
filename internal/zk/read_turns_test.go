package zk

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

func TestOnlyLongListsWaitForATurn(t *testing.T) {
	shared := budget.New(budget.Options{})
	inside(t, Options{Budget: shared}, func(d *testServer) {
		c := d.login()
		c.want(jute.CodeOK, jute.OpCreate, create("/long", ""))
		for i := range 2 * listGraceSteps {
			c.want(jute.CodeOK, jute.OpCreate, create(fmt.Sprint("/long/", i), ""))
		}
		d.replica.set(func() { d.replica.machine.SetBounds(state.Bounds{StepKeys: 1}) })
		for range max(1, runtime.GOMAXPROCS(0)/2) {
			shared.Scans.BeginLarge(fair.Flow{})
		}
		c.want(jute.CodeOK, jute.OpGetChildren, get("/"))
		c.send(jute.OpGetChildren, get("/long"))
		c.wantNothing()
		shared.Scans.EndLarge()
		c.recv()
		shared.Scans.BeginLarge(fair.Flow{}) // The turn has ended.
	})
}
