package bench

import (
	"flag"
	"sync"
	"testing"
)

var baselineBinary = flag.String("baseline.binary", "", "an earlier okapi, for TestBaseline")

// TestBaseline measures the request rows of TestCompare beside an earlier okapi, to find regressions.
func TestBaseline(t *testing.T) {
	wanted(t)
	if *baselineBinary == "" {
		t.Skip("name an earlier okapi: dev/show bench-baseline BASELINE=FILE")
	}
	compare(t, baselinePairs(), chosenRows(t))
}

// baselinePairs has new clusters for each row. Otherwise a row would pay for indexing the writes of the one before.
func baselinePairs() []pair {
	var all []pair
	add := func(name string, zooKeeper bool, rows []row) {
		start := func(t *testing.T) [2]*contestant {
			both := [2]*contestant{startOkapi(t, build(t), zooKeeper), startOkapi(t, *baselineBinary, zooKeeper)}
			both[1].name = "baseline"
			return both
		}
		for _, r := range rows {
			together := !zooKeeper || r.name != wideWatchesRow // Twice its sessions exceed a common limit of open files.
			all = append(all, pair{name: name, start: start, awake: true, together: together, rows: []row{r}})
		}
	}
	add("baseline, etcd", false, etcdRows())
	add("baseline, ZooKeeper", true, zooKeeperRows())
	return all
}

// measureTogether loads both clusters at once. A shared machine changes its speed by more than 3 % between two turns.
func measureTogether(t *testing.T, r row, both [2]*contestant, round int) (samples [2]sample) {
	var ready, done sync.WaitGroup
	ready.Add(len(both))
	for i := range both {
		who, arrive := *both[i], sync.OnceFunc(ready.Done)
		who.meet = func() { arrive(); ready.Wait() }
		done.Go(func() {
			defer arrive() // also after a fatal error
			samples[i] = r.measure(t, &who, round)
		})
	}
	if done.Wait(); samples[0].figures == nil || samples[1].figures == nil {
		t.FailNow()
	}
	return samples
}

// baselineTargets allows each row to be 3 % worse, in those of the figures that it has.
func baselineTargets() (all []target) {
	for _, p := range baselinePairs() {
		for _, r := range p.rows {
			name := p.name + ": " + r.name
			all = append(all, target{name, perSecond, 0.97}, target{name, serverCPU, 1.03}, target{name, median, 1.03}, target{name, tail, 1.03})
		}
	}
	return all
}
