package telemetry

import (
	"fmt"
	"testing"
	"time"
)

// TestTraffic: each sample has the requests between its begin and end. Without a sample, nothing is counted.
func TestTraffic(t *testing.T) {
	var traffic Traffic
	if traffic.Wants(time.Hour) || (*Traffic)(nil).Wants(time.Hour) {
		t.Error("it is watched before anybody looks")
	}
	ask := func(name string, took time.Duration) {
		traffic.Note(Request{Protocol: "etcd", Kind: "Range", Name: name, Client: "a", Took: took})
	}
	ask("early", 1)
	first := traffic.Begin()
	ask("x", 3)
	second := traffic.Begin()
	ask("x", 5)
	for i := range 20 {
		ask(fmt.Sprint(i), time.Duration(10+i))
	}
	traffic.End(first)
	ask("late", 100)
	traffic.End(second)
	if traffic.Wants(time.Hour) {
		t.Error("it is watched after all have gone")
	}
	if x := first.Names[TallyKey{"etcd", "x"}]; *x != (Tally{Count: 2, Total: 8, Longest: 5}) || len(first.Names) != 21 || first.Kinds[TallyKey{"etcd", "Range"}].Count != 22 || first.Clients[TallyKey{"etcd", "a"}].Longest != 29 {
		t.Errorf("the first one sees %+v of x, and %d names", x, len(first.Names))
	}
	if x := second.Names[TallyKey{"etcd", "x"}]; x.Count != 1 || second.Names[TallyKey{"etcd", "late"}] == nil {
		t.Errorf("the second one sees %+v of x", x)
	}
	if s := first.Slowest; len(s) != slowestMax || s[0].Took != 29 || s[9].Took != 20 {
		t.Errorf("the slowest are %+v", s)
	}
}

// TestTrafficIsBounded: any number of different names takes only limited memory.
func TestTrafficIsBounded(t *testing.T) {
	var traffic Traffic
	look := traffic.Begin()
	for i := range talliesMax + 100 {
		traffic.Note(Request{Protocol: "etcd", Name: fmt.Sprint(i)})
	}
	if got := look.Names[TallyKey{"etcd", Others}]; len(look.Names) > talliesMax+1 || got == nil || got.Count != 100 {
		t.Errorf("%d names, and %+v for the others", len(look.Names), got)
	}
}
