package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// target is what okapi should reach in one figure of a row. Unlike a limit, it fails no test.
type target struct {
	row  string
	kind kind
	// ratio is okapi's figure divided by that of its peer. It is a minimum if more is better, and otherwise a maximum.
	ratio float64
}

// bound is a target for okapi's figure itself, whatever the peer reaches.
type bound struct {
	row   string
	kind  kind
	value float64 // a minimum if more is better, and otherwise a maximum
}

// targets returns all targets.
func targets() (all []target) {
	const stock, echo = ", by grpc-go", "okapi beside an echo server: "
	for _, row := range []string{"put" + manySuffix, "get" + manySuffix, "put" + manySuffix + stock, "get" + manySuffix + stock} {
		all = append(all, target{"etcd: " + row, perSecond, 3}, target{"etcd: " + row, serverCPU, 0.25})
	}
	all = append(all, productionTargets()...)
	all = append(all, baselineTargets()...)
	const znodes = "ZooKeeper with a million znodes: restart"
	return append(all, []target{
		{echo + "etcd get" + manySuffix, serverCPU, 3}, {echo + "etcd get" + manySuffix + stock, serverCPU, 3},
		{"ZooKeeper: get" + manySuffix, perSecond, 2.5}, {"ZooKeeper: set" + manySuffix, perSecond, 3},
		{echo + "ZooKeeper get" + manySuffix, serverCPU, 1.5},
		{"ZooKeeper: create", perSecond, 5}, {"ZooKeeper: create", serverCPU, 0.17},
		{"ZooKeeper: set", perSecond, 5}, {"ZooKeeper: set", serverCPU, 0.17},
		{"ZooKeeper: create, one caller", median, 0.8},
		{znodes, memoryOld, 0.35}, {znodes, memoryNew, 0.35}, {znodes, seconds, 0.3},
		{"etcd with a million keys: restart", seconds, 0.3},
		{"etcd with few keys: light use", memoryIdle, 1}, {"etcd with few keys: light use", idleCPU, 1},
	}...)
}

func productionTargets() (all []target) {
	for _, row := range loudWriterNames() {
		all = append(all, target{row, quietP99, 0.2})
	}
	const size = "etcd, size: pods with history"
	return append(all, []target{
		{"etcd, TLS: put of 8 KiB", perSecond, 3}, {"etcd, TLS: put of 8 KiB", serverCPU, 0.3},
		{"etcd, TLS, 10 ms RTT: put of 8 KiB", perSecond, 2.2},
		{"etcd, Kubernetes: highest rate", perSecond, 3},
		{"etcd, Kubernetes: fixed rate", p99, 0.5}, {"etcd, Kubernetes: fixed rate", eventP99, 0.5},
		{size, restartTime, 1}, {size, joinTime, 1}, {size, saveTail, 0.5}, {size, joinTail, 0.5},
	}...)
}

// bounds returns all bounds.
func bounds() (all []bound) {
	for _, row := range loudWriterNames() {
		all = append(all, bound{row, quietP99, 50}, bound{row, loudKept, 90})
	}
	return all
}

func loudWriterNames() (names []string) {
	for _, r := range loudWriterRows() {
		names = append(names, "etcd, shared: "+r.name, "ZooKeeper, shared: "+r.name)
	}
	return names
}

// targetTable returns a table of the targets whose rows were measured. It is empty if there are none.
func targetTable(all []target, absolute []bound, rows []*result) string {
	var lines strings.Builder
	for _, want := range all {
		i := slices.IndexFunc(rows, func(r *result) bool { return r.Row == want.row && r.kind == want.kind })
		if i < 0 {
			continue
		}
		got := rows[i].Better
		if !want.kind.more {
			got = 1 / got
		}
		lines.WriteString(rows[i].verdict(got, want.ratio, " × "+rows[i].Names[1]))
	}
	for _, want := range absolute {
		if i := slices.IndexFunc(rows, func(r *result) bool { return r.Row == want.row && r.kind == want.kind }); i >= 0 {
			lines.WriteString(rows[i].verdict(rows[i].Median[0], want.value, ""))
		}
	}
	if lines.Len() == 0 {
		return ""
	}
	return "\n| row | figure | target | measured | |\n|---|---|---|---|---|\n" + lines.String()
}

// verdict returns a line of the table of targets.
func (r *result) verdict(got, want float64, unit string) string {
	side, holds := "≥", got >= want
	if !r.kind.more {
		side, holds = "≤", got <= want
	}
	return fmt.Sprintf("| %s | %s | %s %g%s | %.2f | %s |\n", r.Row, r.kind.name, side, want, unit, got,
		map[bool]string{true: "holds", false: "falls short"}[holds])
}

// TestTargetTable checks both sides of a minimum and of a maximum.
func TestTargetTable(t *testing.T) {
	names := [2]string{"okapi", "etcd"}
	got := targetTable(
		[]target{{"put", perSecond, 4}, {"put", perSecond, 5}, {"put", serverCPU, 0.25}, {"put", serverCPU, 0.2}, {"get", perSecond, 1}},
		[]bound{{"put", perSecond, 90}, {"put", serverCPU, 50}, {"get", perSecond, 1}},
		[]*result{
			{Row: "put", kind: perSecond, Names: names, Better: 4, Median: [2]float64{100, 25}},
			{Row: "put", kind: serverCPU, Names: names, Better: 4, Median: [2]float64{60, 240}},
		})
	const want = `
| row | figure | target | measured | |
|---|---|---|---|---|
| put | a second | ≥ 4 × etcd | 4.00 | holds |
| put | a second | ≥ 5 × etcd | 4.00 | falls short |
| put | server us each | ≤ 0.25 × etcd | 0.25 | holds |
| put | server us each | ≤ 0.2 × etcd | 0.25 | falls short |
| put | a second | ≥ 90 | 100.00 | holds |
| put | server us each | ≤ 50 | 60.00 | falls short |
`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// TestTargetsHaveRows checks that no target is left out of the table because its row has another name.
func TestTargetsHaveRows(t *testing.T) {
	var names []string
	all := append(pairs(t), productionPairs(t)...)
	all = append(all, sizePair())
	all = append(all, baselinePairs()...)
	for _, p := range all {
		for _, r := range p.rows {
			names = append(names, p.name+": "+r.name)
		}
	}
	for _, want := range targets() {
		if !slices.Contains(names, want.row) {
			t.Errorf("there is no row %q", want.row)
		}
	}
}
