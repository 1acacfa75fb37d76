package bench

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/cli/load"
)

// restarts is a row about members with a million keys. It has three figures:
//
//   - Their memory under load before any restart. Only round 0 can measure it, so all rounds report that value.
//   - How long they need to answer after all were killed.
//   - Their memory under load after that restart.
func restarts() row {
	q := requests{name: "restart", total: 100_000, change: aMillion}
	before := map[*contestant]float64{}
	return row{q.name, func(t *testing.T, who *contestant, round int) sample {
		q.mix = map[bool]string{false: "get=90,put=10", true: "get=90,set=10"}[who.zooKeeper]
		p := q.plan(t, who, round)
		if round == 0 {
			if err := p.Fill(t.Context()); err != nil {
				t.Fatalf("%s: write a million keys: %v", who.name, err)
			}
			q.play(t, who, p)
			before[who] = megabytes(who.members)
			return sample{}
		}
		took := restart(t, who, p)
		waitReady(who.members)
		_, o := q.play(t, who, p)
		return sample{others: o.others, figures: []figure{{memoryOld, before[who]}, {seconds, took.Seconds()}, {memoryNew, megabytes(who.members)}}}
	}}
}

// lightUse is a row about a small cluster: its memory after a few requests, and its memory and processor time when it
// has nothing to do. Each round has new members, and the other cluster does not run meanwhile.
func lightUse() row {
	// A member of okapi returns memory within 10 s after its last request.
	const rest, idle = 11 * time.Second, 10 * time.Second
	q := requests{name: "light use", mix: "put=1,get=1", total: 10_000, change: func(p *load.Plan) {
		p.Connections, p.Callers, p.Keys = 6, 6, 1000
	}}
	return row{q.name, func(t *testing.T, who *contestant, round int) sample {
		defer erase(t, who.members)
		if round == 0 {
			return sample{}
		}
		for _, m := range who.members {
			m.again()
		}
		waitReady(who.members)
		q.measure(t, who, 0)
		used := megabytes(who.members)
		time.Sleep(rest)
		o := spend(who.members, func() { time.Sleep(idle) })
		return sample{others: o.others, figures: []figure{
			{memoryIdle, megabytes(who.members)}, {memoryOwn, meanOf(who.members, "RssAnon")}, {memory, used},
			{idleCPU, 1000 * o.servers.Seconds() / o.elapsed.Seconds()},
		}}
	}}
}

// erase kills the members and removes their data.
func erase(t *testing.T, members []*member) {
	for _, m := range members {
		m.stop()
		if err := os.RemoveAll(m.dir); err != nil {
			t.Fatal(err)
		}
	}
}

func aMillion(p *load.Plan) { p.Keys, p.Page = million, 1000 }

// pages is a row for a client that lists a million keys in pages, as Kubernetes does.
func pages() row {
	const page = 500
	q := requests{name: "all keys, in pages of 500", mix: "list", total: million / page, show: saturated, change: func(p *load.Plan) {
		alone(p)
		p.Keys, p.Page = million, page
	}}
	return q.row()
}

// megabytes returns the mean resident memory of the members.
func megabytes(members []*member) float64 { return meanOf(members, "VmRSS") }

// meanOf returns the mean of a size in the members' /proc/PID/status, in MB.
func meanOf(members []*member, name string) (sum float64) {
	for _, m := range members {
		sum += float64(m.sumOf("status", name)<<10) / 1e6 / float64(len(members))
	}
	return sum
}

// restart kills all members, starts them, and returns the time until a key of the plan can be read.
func restart(t *testing.T, who *contestant, p *load.Plan) time.Duration {
	t.Helper()
	for _, m := range who.members {
		m.stop()
	}
	start := time.Now()
	for _, m := range who.members {
		m.again()
	}
	one := *p
	one.Connections, one.Callers, one.Requests, one.Mix = 1, 1, 1, p.Mix[:1]
	one.Wrap = nil
	for try := 0; ; try++ {
		one.Targets = p.Targets[try%len(p.Targets):][:1]
		took, why := firstAnswer(t, &one, start)
		if why == nil {
			return took
		}
		if took > 5*time.Minute {
			t.Fatalf("%s does not answer after a restart: %v", who.name, why)
		}
		time.Sleep(pollInterval / 5)
	}
}

// firstAnswer makes one request, which may fail because the members are not ready.
func firstAnswer(t *testing.T, one *load.Plan, start time.Time) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	r, err := one.Run(ctx)
	if err == nil && r.All().Count() == 0 {
		_, why := r.Failed()
		err = errorText(why)
	}
	return time.Since(start), err
}

type errorText string

func (e errorText) Error() string { return string(e) }

// besideItself compares clusters of okapi with different numbers of keys.
func besideItself(keys int, name string) pair {
	const few = 1000
	return pair{name: "okapi with " + name + " keys", large: true, rows: ownRows(), start: func(t *testing.T) [2]*contestant {
		binary := build(t)
		var both [2]*contestant
		for i, n := range []int{keys, few} {
			both[i] = startOkapi(t, binary, false)
			both[i].keys = n
		}
		both[0].name, both[1].name = name+" keys", "1,000 keys"
		return both
	}}
}

// connected compares the same load on many connections and on 100.
func connected(connections int, name string) pair {
	return pair{name: "okapi with " + name, awake: true, rows: ownRows(), start: func(t *testing.T) [2]*contestant {
		one := startOkapi(t, build(t), false)
		other := *one
		one.name, one.connections = name, connections
		other.name, other.connections = "100 connections", 100
		return [2]*contestant{one, &other}
	}}
}

func ownRows() []row {
	put := requests{name: "put", mix: "put", total: 200_000, show: saturated}
	get := requests{name: "get, linearizable", mix: "get", total: 600_000, show: saturated}
	return []row{put.row(), get.row()}
}
