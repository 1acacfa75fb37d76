package bench

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/bench/stock"
)

// The figures of the rows about shared clusters.
var (
	quietMedian = kind{"quiet writer, p50, ms", false}
	quietP99    = kind{"quiet writer, p99, ms", false}
	readMedian  = kind{"quiet reader, p50, ms", false}
	readP99     = kind{"quiet reader, p99, ms", false}
	watchMedian = kind{"quiet watcher, p50, ms", false}
	watchP99    = kind{"quiet watcher, p99, ms", false}
	loudAlone   = kind{"loud client alone, a second", true}
	loudBeside  = kind{"loud client, a second", true}
	loudKept    = kind{"loud client, % of its rate alone", true}
)

// quietJob returns 100 small requests a second on one connection. They keep their schedule during a stall: a client
// that waited for each reply would count the stall once, and its p99 would hide it.
func quietJob(w stock.Workload) stock.Job {
	job := stock.Job{Workload: w, Prefix: "/quiet-" + string(w), Connections: 1, Callers: 400, Rate: 100, Keys: 10, ValueBytes: 256, Fill: true}
	if w == stock.FanOut {
		job.Callers, job.Watches, job.Rate = 1, 1, 20
	}
	return job
}

func loudWriterRows() []row {
	return []row{{"loud writer at the leader", besideLoudWriter(0)}, {"loud writer at a follower", besideLoudWriter(1)}}
}

// besideLoudWriter measures a quiet writer beside 400 pending writes of 100 KB. Both clients use the same member.
func besideLoudWriter(afterLeader int) func(*testing.T, *contestant, int) sample {
	return func(t *testing.T, who *contestant, round int) sample {
		leader := who.leader()
		at, length := who.members[(leader+afterLeader)%len(who.members)], who.loadTime(round)
		loud := stock.Job{Workload: stock.Write, Prefix: "/loud", Connections: 4, Callers: 400, Keys: 100, ValueBytes: 100_000, Fill: round == 0}
		// The first load after a pause tends to be slower, so the order alternates.
		var alone outcome
		if round%2 == 0 {
			_, alone = who.besideLoud(t, at, length, loud)
		}
		if round == 0 {
			return sample{}
		}
		quiet, o := who.besideLoud(t, at, length, loud, stock.Write)
		if round%2 == 1 {
			_, alone = who.besideLoud(t, at, length, loud)
		}
		if who.leader() != leader {
			t.Errorf("the leader of %s has changed under load", who.name)
		}
		s := sample{others: max(o.others, alone.others)}
		s.addLatencies(quiet[0], quietMedian, quietP99)
		s.figures = append(s.figures, figure{loudAlone, alone.rate()}, figure{loudBeside, o.rate()},
			figure{loudKept, 100 * o.rate() / alone.rate()}, figure{serverCPU, alone.each()[serverCPU]})
		return s
	}
}

func loudReaderRows() []row {
	ranges := stock.Job{Workload: stock.Range, Prefix: "/range", Connections: 4, Callers: 16, Keys: 10_000, ValueBytes: 1000}
	watches := stock.Job{Workload: stock.FanOut, Prefix: "/watched", Connections: 4, Callers: 1, Keys: 1, ValueBytes: 1000, Watches: wideWatches}
	scans := stock.Job{Workload: stock.Scan, Prefix: "/scan", Connections: 4, Callers: 100, Keys: 10_000, ValueBytes: 10}
	streams := watches
	streams.Streams = wideWatches
	watched := stock.Job{Workload: stock.Watched, Prefix: "/busy", Connections: 4, Callers: 100, Keys: 1000, ValueBytes: 100, Watches: wideWatches, Streams: 100}
	replays := stock.Job{Workload: stock.Replay, Prefix: "/replay", Connections: 4, Callers: 400, Keys: 20_000, ValueBytes: 10}
	return []row{
		{"ranges of 10 MB", besideLoudReader(ranges)},
		{"100 scans of 10,000 keys", besideLoudReader(scans)},
		{"events of 10,000 watches", besideLoudReader(watches)},
		{"events of 10,000 watch streams", besideLoudReader(streams)},
		{"100 writers under 10,000 watches", besideLoudReader(watched)},
		{"400 watches that replay 20,000 revisions", besideLoudReader(replays)},
	}
}

// besideLoudReader measures a quiet writer, reader and watcher beside the job, all at the leader.
func besideLoudReader(loud stock.Job) func(*testing.T, *contestant, int) sample {
	return func(t *testing.T, who *contestant, round int) sample {
		loud.Fill = round == 0 || loud.Workload == stock.Replay // Each round ends with a compaction.
		quiet, o := who.besideLoud(t, who.members[who.leader()], who.loadTime(round), loud, stock.Write, stock.Read, stock.FanOut)
		if loud.Workload == stock.FanOut {
			o.requests *= loud.Watches
		}
		s := sample{others: o.others}
		s.addLatencies(quiet[0], quietMedian, quietP99)
		s.addLatencies(quiet[1], readMedian, readP99)
		s.addLatencies(quiet[2], watchMedian, watchP99)
		s.figures = append(s.figures, figure{loudBeside, o.rate()}, figure{serverCPU, o.each()[serverCPU]})
		return s
	}
}

// besideLoud returns the latencies of quiet clients and the cost of a loud one. The quiet ones begin a little later,
// when the queues are full.
func (who *contestant) besideLoud(t *testing.T, at *member, length time.Duration, loud stock.Job, quiet ...stock.Workload) ([]stock.Latencies, outcome) {
	defer who.dropHistory(t)
	var clients []*stockLoad
	for _, w := range quiet {
		clients = append(clients, who.prepare(t, quietJob(w), at))
	}
	_, o := who.prepare(t, loud, at).measure(who.members, func() {
		time.Sleep(length / 10)
		for _, c := range clients {
			c.begin()
			defer c.end()
		}
		time.Sleep(length - length/10)
	})
	var all []stock.Latencies
	for _, c := range clients {
		all = append(all, c.report().Operations)
	}
	return all, o
}
