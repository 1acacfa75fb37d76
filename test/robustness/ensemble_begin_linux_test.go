package robustness

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// beginDrawn starts the first servers in one of the ways in which operators begin an ensemble.
func (e *ensemble) beginDrawn() {
	ways := []func(){e.cluster.Start, e.beginAlone, e.beginWithData}
	ways[e.random.IntN(len(ways))]()
}

// beginAlone runs each server alone, with the zoo.cfg that comes with ZooKeeper, before the servers get their list.
func (e *ensemble) beginAlone() {
	e.step("run each server alone, and then all with the list", func() {
		for _, m := range e.cluster.Members {
			e.runAlone(m, func() {})
		}
		e.startWithList()
	})
}

// beginWithData makes the fleet's znodes in one server that is alone. They must be there at the end, which the checkers
// of the history see. The other servers have no data, or have run alone without clients.
func (e *ensemble) beginWithData() {
	first := e.cluster.Members[e.random.IntN(len(e.cluster.Members))]
	e.step("run "+first.Name+" alone and make znodes, and then run all with the list", func() {
		for _, m := range e.cluster.Members {
			if m == first {
				e.runAlone(m, func() {
					e.welcome(m)
					e.makeNodes(e.t)
				})
			} else if e.random.IntN(2) == 0 {
				e.runAlone(m, func() {})
			}
		}
		e.startWithList()
	})
}

// runAlone runs a server without a list, and stops it after use.
func (e *ensemble) runAlone(m *harness.Member, use func()) {
	e.t.Helper()
	e.configure(m, nil)
	m.Start()
	m.WaitReady()
	use()
	m.Terminate()
}

// startWithList starts all servers with their list, in any order, and waits until they are one cluster. Before that, no
// client may write.
func (e *ensemble) startWithList() {
	e.t.Helper()
	for _, i := range e.random.Perm(len(e.cluster.Members)) {
		m := e.cluster.Members[i]
		e.write(m)
		m.Start()
		time.Sleep(time.Duration(e.random.IntN(1000)) * time.Millisecond)
	}
	clients := map[*harness.Member]*clientv3.Client{}
	for _, m := range e.cluster.Members {
		clients[m] = dialFrom(e.t, m)
	}
	waittest.Eventually(e.t, "one cluster of all servers", func() string {
		ctx, cancel := context.WithTimeout(context.Background(), callPatience)
		defer cancel()
		ids := map[uint64]string{}
		for _, m := range e.cluster.Members {
			got, err := clients[m].MemberList(ctx)
			if err != nil || len(got.Members) != len(e.cluster.Members) {
				return fmt.Sprintf("%s says %v (%v)", m.Name, got, err)
			}
			ids[got.Header.ClusterId] = m.Name
		}
		if len(ids) > 1 {
			return fmt.Sprintf("there are several: %v", ids)
		}
		return ""
	})
	for _, m := range e.cluster.Members {
		m.WaitReady()
		e.together[m] = len(harness.Log(m))
	}
}
