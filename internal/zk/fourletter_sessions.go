package zk

import (
	"cmp"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// dump lists the sessions, their ephemeral nodes, and when connections are closed if their clients stay silent.
// Sessions are listed as by a ZooKeeper that is not the leader
// (org.apache.zookeeper.server.quorum.LearnerSessionTracker), because only the leader knows their deadlines. Leases of
// etcd clients that own znodes are among the sessions with ephemerals.
func (a *wordReply) dump() {
	leases := a.leases()
	a.printf("SessionTracker dump:\n")
	a.dumpSessions(leases)
	a.printf("ephemeral nodes dump:\n")
	a.dumpEphemerals(leases)
	a.printf("Connections dump:\n")
	a.dumpConnections()
}

// leases returns sessions and leases by id.
func (a *wordReply) leases() []state.Lease {
	var leases []state.Lease
	a.srv.notifier.read(func(v state.View) { leases = v.ListLeases() })
	slices.SortFunc(leases, func(x, y state.Lease) int { return cmp.Compare(x.ID, y.ID) })
	return slices.CompactFunc(leases, func(x, y state.Lease) bool { return x.ID == y.ID })
}

func (a *wordReply) dumpSessions(leases []state.Lease) {
	sessions := 0
	for i := range leases {
		if leases[i].Session {
			sessions++
		}
	}
	a.printf("Global Sessions(%d):\n", sessions)
	for i := range leases {
		if leases[i].Session {
			a.printf("0x%x\t%dms\n", uint64(leases[i].ID), leases[i].TTLMS)
		}
	}
}

func (a *wordReply) dumpEphemerals(leases []state.Lease) {
	leases = slices.DeleteFunc(leases, func(l state.Lease) bool { return l.Ephemerals == 0 })
	a.printf("Sessions with Ephemerals (%d):\n", len(leases))
	for i := range leases {
		if a.failed() {
			return
		}
		var paths []string
		a.srv.notifier.read(func(v state.View) { paths = v.Ephemerals(leases[i].ID) })
		a.printf("0x%x:\n", uint64(leases[i].ID))
		for _, path := range paths {
			a.printf("\t%s\n", telemetry.Line(path))
		}
	}
}

// deadline returns when reading from a connection ends if its client stays silent.
func (l *socketConn) deadline() time.Time {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	return l.srv.epoch.Add(time.Duration(l.deadlineNS))
}

// closing is a connection, and when it is closed.
type closing struct {
	conn *socketConn
	at   time.Time
}

// dumpConnections lists the connections by when they are closed, rounded up to the next tick, as ZooKeeper does
// (org.apache.zookeeper.server.ExpiryQueue).
func (a *wordReply) dumpConnections() {
	tick := time.Duration(a.srv.settings.tickTimeMS) * time.Millisecond
	links := a.connections()
	all, sets := make([]closing, len(links)), 0
	for i, l := range links {
		all[i] = closing{l, l.deadline().Truncate(tick).Add(tick)}
	}
	slices.SortStableFunc(all, func(x, y closing) int { return x.at.Compare(y.at) })
	size := func(i int) int { // of the set that begins at i
		n := i
		for n < len(all) && all[n].at.Equal(all[i].at) {
			n++
		}
		return n - i
	}
	for i := 0; i < len(all); i += size(i) {
		sets++
	}
	a.printf("Connections Sets (%d)/(%d):\n", sets, len(all))
	for i := 0; i < len(all) && !a.failed(); {
		n := size(i)
		a.printf("%d expire at %s:\n", n, javaDate(all[i].at))
		for _, c := range all[i : i+n] {
			a.printf("\t%s\n", c.conn.full())
		}
		i += n
	}
}
