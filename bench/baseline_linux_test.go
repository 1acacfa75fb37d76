package bench

import (
	"flag"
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

func baselinePairs() []pair {
	start := func(zooKeeper bool) func(t *testing.T) [2]*contestant {
		return func(t *testing.T) [2]*contestant {
			both := [2]*contestant{startOkapi(t, build(t), zooKeeper), startOkapi(t, *baselineBinary, zooKeeper)}
			both[1].name = "baseline"
			return both
		}
	}
	return []pair{{name: "baseline, etcd", start: start(false), rows: etcdRows()}, {name: "baseline, ZooKeeper", start: start(true), rows: zooKeeperRows()}}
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
