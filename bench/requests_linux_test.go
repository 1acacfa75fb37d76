package bench

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/cli/load"
)

// requests is a row with requests as okapi bench makes them.
type requests struct {
	name   string
	mix    string // workloads with their shares, such as get=90,set=10
	total  int64  // requests in a round
	change func(p *load.Plan)
	// stock means that grpc-go makes them, with etcd's messages.
	stock bool
	// watches is the number of watches for each written key.
	watches int
	show    []kind
}

// saturated are the figures to print if callers make as many requests as they can.
var saturated = []kind{perSecond, serverCPU}

// counted returns the given kinds of figures, followed by system calls and context switches.
func counted(show ...kind) []kind { return slices.Concat(show, []kind{systemCalls, switches}) }

func (q *requests) row() row { return row{q.name, q.measure} }

// plan returns the requests for a cluster. Each round creates new keys.
func (q *requests) plan(t *testing.T, who *contestant, round int) *load.Plan {
	t.Helper()
	p := &load.Plan{
		Load: load.Load{Connections: 100, Callers: 1000, Requests: q.total},
		Data: load.Data{Keys: 10_000, KeyBytes: 32, ValueBytes: 256, Page: 100},
	}
	for part := range strings.SplitSeq(q.mix, ",") {
		name, share, _ := strings.Cut(part, "=")
		w, found := load.Find(name, who.zooKeeper)
		weight, err := strconv.Atoi(share)
		if share == "" {
			weight, err = 1, nil
		}
		if !found || err != nil {
			t.Fatalf("there is no workload %q", part)
		}
		p.Mix = append(p.Mix, load.Share{Workload: w, Weight: weight})
	}
	if q.change != nil {
		q.change(p)
	}
	if who.meet != nil && p.Time == 0 { // Both must also end together.
		p.Requests, p.Time = 0, manyTime
	}
	if who.keys > 0 {
		p.Keys = who.keys
	}
	if who.connections > 0 {
		p.Connections, p.Callers = who.connections, max(p.Callers, who.connections)
	}
	if !p.Mix[0].New {
		round = 0
	}
	p.Prefix = fmt.Sprintf("bench/%08x/%d/", crc32.ChecksumIEEE([]byte(q.name)), round) // A long name would make longer keys.
	p.Parents, p.Draw = (p.Keys+p.Page-1)/p.Page, load.Uniform(p.Keys)
	p.Targets = loadTargets(who)
	return p
}

// loadTargets returns the addresses of the members for the measured protocol.
func loadTargets(who *contestant) (all []load.Target) {
	for _, m := range who.members {
		address := m.client
		if who.zooKeeper {
			address = m.zooKeeper
		}
		all = append(all, load.Target{Network: "tcp", Address: address})
	}
	return all
}

// measure makes the requests.
func (q *requests) measure(t *testing.T, who *contestant, round int) sample {
	t.Helper()
	p := q.plan(t, who, round)
	if p.Connections < len(p.Targets) { // Otherwise the last election would decide the result.
		leader := who.leader()
		p.Targets[0], p.Targets[leader] = p.Targets[leader], p.Targets[0]
	}
	if round == 0 || p.Mix[0].New {
		if err := p.Fill(t.Context()); err != nil {
			t.Fatalf("%s: prepare %s: %v", who.name, q.name, err)
		}
	}
	r, o := q.play(t, who, p)
	of := o.each()
	of[perSecond], of[median], of[tail] = r.Rate(r.All().Count()), 1000*r.All().Quantile(0.5).Seconds(), 1000*r.All().Quantile(0.999).Seconds()
	return o.sample(of, q.show)
}

// play makes the requests of a plan and returns their cost. Nearly all must succeed.
func (q *requests) play(t *testing.T, who *contestant, p *load.Plan) (*load.Result, outcome) {
	t.Helper()
	var o outcome
	p.Wrap = func(measured func()) {
		if who.meet != nil {
			who.meet()
		}
		o = count(who.members, measured)
	}
	run := p.Run
	if q.watches > 0 {
		run = func(ctx context.Context) (*load.Result, error) { return p.RunWatches(ctx, q.watches) }
	}
	if q.stock {
		done, err := p.UseGRPCGo(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer done()
	}
	r, err := run(t.Context())
	if err != nil {
		t.Fatalf("%s at %s: %v", q.name, who.name, err)
	}
	o.requests = int(r.All().Count())
	if failed, why := r.Failed(); failed > 0 {
		t.Logf("compare: %s at %s: %d of %d requests went wrong: %s", q.name, who.name, failed, r.Made, why)
		const few = 100 // a server may be late on a busy machine
		if failed > r.Made/few {
			t.Error("those are too many") // The other rows are still measured.
		}
	}
	return r, o
}

// wake makes some requests that do not count, because members and their links were paused.
func wake(t *testing.T, who *contestant) {
	t.Helper()
	q := requests{name: "wake", mix: map[bool]string{false: "put", true: "create"}[who.zooKeeper], total: 2000}
	p := q.plan(t, &contestant{members: who.members, zooKeeper: who.zooKeeper}, int(time.Now().UnixNano()))
	if err := p.Fill(t.Context()); err != nil {
		t.Fatalf("wake %s: %v", who.name, err)
	}
	q.play(t, who, p)
}

// atHalf makes requests at half of the highest rate that the peer reaches. It measures that rate in round 0.
func atHalf(q requests) row {
	rate := 0.0
	full := q
	q.name, q.show = q.name+" at half of the peer's highest rate", []kind{tail}
	full.name, full.show = q.name, []kind{perSecond}
	q.total, q.change = 0, func(p *load.Plan) { p.Rate, p.WarmUp, p.Time = rate, time.Second, 5*time.Second }
	return row{q.name, func(t *testing.T, who *contestant, round int) sample {
		if round > 0 {
			return q.measure(t, who, round)
		}
		s := full.measure(t, who, round)
		if who.name != "okapi" {
			rate = s.figures[0].value / 2
		}
		return s
	}}
}

// alone uses a single caller.
func alone(p *load.Plan) { p.Connections, p.Callers = 1, 1 }

// Many clients have a connection each, and make one request at a time. They go on for a fixed time.
const (
	manyClients = 1000
	manyTime    = 2 * time.Second
	manySuffix  = ", 1,000 connections x 1"
)

// ofMany returns the requests of many clients.
func ofMany(name, mix string) requests {
	return requests{name: name + manySuffix, mix: mix, show: counted(saturated...), change: func(p *load.Plan) {
		p.Connections, p.Callers, p.Time = manyClients, manyClients, manyTime
	}}
}

// byGRPCGo returns the same requests, made by grpc-go.
func byGRPCGo(q requests) requests {
	q.name, q.stock = q.name+", by grpc-go", true
	return q
}

// wide reads 10,000 keys or children at once.
func wide(p *load.Plan) { p.Connections, p.Callers, p.Page = 4, 4, p.Keys }

const wideWatches, wideWatchesRow = 10_000, "events of 10,000 watches"

func etcdRows() []row {
	put := requests{name: "put", mix: "put", total: 30_000, show: saturated}
	rows := []row{put.row()}
	for _, q := range []requests{
		{name: "get, linearizable", mix: "get", total: 40_000, show: saturated},
		{name: "get, serializable", mix: "get", total: 40_000, show: saturated, change: func(p *load.Plan) { p.Stale = true }},
		{name: "txn of two puts", mix: "txn", total: 20_000, show: saturated},
		{name: "put, by grpc-go", mix: "put", total: 30_000, stock: true, show: saturated},
		{name: "get, by grpc-go", mix: "get", total: 40_000, stock: true, show: saturated},
		ofMany("put", "put"), ofMany("get", "get"), byGRPCGo(ofMany("put", "put")), byGRPCGo(ofMany("get", "get")),
		{name: "put, one caller", mix: "put", total: 1000, show: counted(median), change: alone},
		{name: "range of 10,000 keys", mix: "range", total: 400, show: saturated, change: wide},
		{name: wideWatchesRow, mix: "watch", total: 20, watches: wideWatches, show: saturated},
	} {
		rows = append(rows, q.row())
	}
	return append(rows, atHalf(put))
}

func zooKeeperRows() []row {
	create := requests{name: "create", mix: "create", total: 60_000, show: saturated}
	rows := []row{create.row()}
	for _, q := range []requests{
		{name: "set", mix: "set", total: 60_000, show: saturated},
		{name: "get", mix: "get", total: 240_000, show: saturated},
		{name: "90 % get, 10 % set", mix: "get=90,set=10", total: 120_000, show: saturated},
		ofMany("get", "get"), ofMany("set", "set"),
		{name: "create, one caller", mix: "create", total: 1000, show: counted(median), change: alone},
		{name: "getChildren of 10,000", mix: "children", total: 4000, show: saturated, change: wide},
		{name: wideWatchesRow, mix: "watch", total: 20, watches: wideWatches, show: saturated},
	} {
		rows = append(rows, q.row())
	}
	return append(rows, atHalf(create))
}
