package foreign

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// zkLoad is what a server has done for its clients since its start.
type zkLoad struct {
	counters zkCounters
	received int64 // requests, pings and words
	clients  []zkClient
}

// load returns the load of a server. What it does not permit is missing.
func (z *zooKeeper) load(ctx context.Context, s Server) (l zkLoad, err error) {
	facts, err := z.facts(ctx, s)
	if err != nil {
		return l, err
	}
	l.counters, _ = z.counters(ctx, s) // Status has said why they are missing.
	l.clients, _ = z.clients(ctx, s)
	l.received = zkCounters(facts).number("Received")
	return l, nil
}

// Traffic implements admin.ForeignServers. A ZooKeeper counts reads and writes, the requests of each connection, and
// the znodes at the top of the tree below which they were. Without the words mntr and cons, only the sum is known.
func (z *zooKeeper) Traffic(ctx context.Context, server string, length time.Duration) (t api.Traffic, err error) {
	at := z.server(server)
	before, err := z.load(ctx, at)
	if err != nil {
		return t, err
	}
	began := time.Now()
	if !wait.Sleep(ctx, length) {
		return t, ctx.Err()
	}
	t.Seconds = time.Since(began).Seconds()
	after, err := z.load(ctx, at)
	if err != nil {
		return t, err
	}
	grown := func(name string) int64 { return after.counters.number(name) - before.counters.number(name) }
	for _, kind := range [][2]string{{"read", "readlatency"}, {"write", "updatelatency"}} {
		if n := grown("cnt_" + kind[1]); n > 0 {
			t.Requests = append(t.Requests, api.Tally{Protocol: "ZooKeeper", Name: kind[0], Count: n, TotalMS: float64(grown("sum_" + kind[1]))})
		}
	}
	if _, known := after.counters["cnt_readlatency"]; !known { // A ZooKeeper before 3.6 does not have it either.
		own := int64(1) // the word srvr itself
		if after.counters != nil {
			own++
		}
		if after.clients != nil {
			own++
		}
		if n := after.received - before.received - own; n > 0 {
			t.Requests = []api.Tally{{Protocol: "ZooKeeper", Name: "all, with pings", Count: n}}
		}
	}
	t.Names, t.Clients = namesGrown(after.counters, grown), clientsGrown(before.clients, after.clients)
	for _, all := range [][]api.Tally{t.Requests, t.Names, t.Clients} {
		slices.SortFunc(all, func(a, b api.Tally) int {
			return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Name, b.Name))
		})
	}
	return t, nil
}

// namesGrown returns the requests below each znode at the top of the tree. Every server counts all writes of the
// cluster, so only those of the leader are taken.
func namesGrown(counters zkCounters, grown func(name string) int64) (all []api.Tally) {
	found := map[string]int64{}
	for counter := range counters {
		rest, counts := strings.CutPrefix(counter, "cnt_")
		name, is := strings.CutSuffix(rest, "_read_per_namespace")
		if !is && (counters["server_state"] == "leader" || counters["server_state"] == "standalone") {
			name, is = strings.CutSuffix(rest, "_write_per_namespace")
		}
		if n := grown(counter); counts && is && n > 0 {
			found[name] += n
		}
	}
	for name, n := range found {
		all = append(all, api.Tally{Protocol: "ZooKeeper", Name: "/" + name, Count: n})
	}
	return all
}

// clientsGrown returns the requests of each address.
func clientsGrown(before, after []zkClient) (all []api.Tally) {
	known, found := map[string]int64{}, map[string]int64{}
	for _, one := range before {
		known[one.Address] = one.Received
	}
	for _, one := range after {
		if host, _, err := net.SplitHostPort(one.Address); err == nil && one.Session != 0 {
			found[host] += one.Received - known[one.Address]
		}
	}
	for host, n := range found {
		if n > 0 {
			all = append(all, api.Tally{Protocol: "ZooKeeper", Name: host, Count: n})
		}
	}
	return all
}
