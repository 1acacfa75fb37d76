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

// targets returns all targets.
func targets() (all []target) {
	const stock, echo = ", by grpc-go", "okapi beside an echo server: "
	for _, row := range []string{"put" + manySuffix, "get" + manySuffix, "put" + manySuffix + stock, "get" + manySuffix + stock} {
		all = append(all, target{"etcd: " + row, perSecond, 3}, target{"etcd: " + row, serverCPU, 0.25})
	}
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

// targetTable returns a table of the targets whose rows were measured. It is empty if there are none.
func targetTable(all []target, rows []*result) string {
	var lines strings.Builder
	for _, want := range all {
		i := slices.IndexFunc(rows, func(r *result) bool { return r.Row == want.row && r.kind == want.kind })
		if i < 0 {
			continue
		}
		side, got := "≥", rows[i].Better
		holds := got >= want.ratio
		if !want.kind.more {
			side, got = "≤", 1/got
			holds = got <= want.ratio
		}
		fmt.Fprintf(&lines, "| %s | %s | %s %g × %s | %.2f | %s |\n", want.row, want.kind.name, side, want.ratio, rows[i].Names[1], got,
			map[bool]string{true: "holds", false: "falls short"}[holds])
	}
	if lines.Len() == 0 {
		return ""
	}
	return "\n| row | figure | target | measured | |\n|---|---|---|---|---|\n" + lines.String()
}

// TestTargetTable checks both sides of a minimum and of a maximum.
func TestTargetTable(t *testing.T) {
	names := [2]string{"okapi", "etcd"}
	got := targetTable(
		[]target{{"put", perSecond, 4}, {"put", perSecond, 5}, {"put", serverCPU, 0.25}, {"put", serverCPU, 0.2}, {"get", perSecond, 1}},
		[]*result{{Row: "put", kind: perSecond, Names: names, Better: 4}, {Row: "put", kind: serverCPU, Names: names, Better: 4}})
	const want = `
| row | figure | target | measured | |
|---|---|---|---|---|
| put | a second | ≥ 4 × etcd | 4.00 | holds |
| put | a second | ≥ 5 × etcd | 4.00 | falls short |
| put | server us each | ≤ 0.25 × etcd | 0.25 | holds |
| put | server us each | ≤ 0.2 × etcd | 0.25 | falls short |
`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// TestTargetsHaveRows checks that no target is left out of the table because its row has another name.
func TestTargetsHaveRows(t *testing.T) {
	var names []string
	for _, p := range pairs(t) {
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
