package zk

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/fair"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

func TestOnlyLongListsWaitForATurn(t *testing.T) {
	shared := budget.New(budget.Options{})
	inside(t, Options{Budget: shared}, func(d *testServer) {
		c := d.login()
		for _, path := range []string{"/long", "/other"} {
			c.want(jute.CodeOK, jute.OpCreate, create(path, ""))
			for i := range listFreeChildren + 1 {
				c.want(jute.CodeOK, jute.OpCreate, create(fmt.Sprint(path, "/", i), ""))
			}
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) {
			shared.Lists.BeginLarge(fair.Flow{})
		}
		c.want(jute.CodeOK, jute.OpGetChildren, get("/"))
		// The writer may not have handled its last wake-up. It would then wait for conn.mu, and synctest.Wait for it.
		synctest.Wait()
		c.send(jute.OpMultiRead, multi(op(jute.OpGetChildren), get("/long"), op(jute.OpGetChildren), get("/other"))) // One turn serves both.
		c.wantNothing()
		shared.Lists.EndLarge()
		c.recv()
		c.want(jute.CodeOK, jute.OpGetChildren, get("/long")) // A multiRead does not fill the cache.
		shared.Lists.BeginLarge(fair.Flow{})                  // The turn has ended.
		c.want(jute.CodeOK, jute.OpGetChildren, get("/long")) // The cache has it.
	})
}

// A list costs as much in the queue as it has children, so that a shorter one of another client overtakes it.
func TestShorterListOvertakes(t *testing.T) {
	shared := budget.New(budget.Options{})
	inside(t, Options{Budget: shared}, func(d *testServer) {
		c := d.login()
		c.want(jute.CodeOK, jute.OpCreate, create("/long", ""))
		for i := range 3 * listFreeChildren {
			c.want(jute.CodeOK, jute.OpCreate, create(fmt.Sprint("/long/", i), ""))
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) {
			shared.Lists.BeginLarge(fair.Flow{})
		}
		synctest.Wait()
		c.send(jute.OpGetChildren, get("/long"))
		synctest.Wait()
		go shared.Lists.BeginLonger(fair.Flow{Connection: "other"}, 2)
		synctest.Wait()
		shared.Lists.EndLarge()
		c.wantNothing()
		shared.Lists.EndLarge()
		c.recv()
	})
}
