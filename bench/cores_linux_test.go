package bench

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// serialStage is a goroutine of which a member has only one, so that more processors do not make it faster.
type serialStage struct{ name, function string }

var serialStages = []serialStage{
	{"applier", "replica.(*Replica).runApplier"}, {"Raft", "replica.(*Replica).runLoop"},
	{"log", "replica.(*Replica).runWriter"}, {"read rounds", "etcd.(*direct).runRounds"},
}

// TestSerialStages profiles three members under the load of 1,000 connections, with several values of GOMAXPROCS. For
// each stage that has a single goroutine, it prints the processor time for a request: the highest of the three
// members. The longest stage limits the rate of a cluster, however many processors its members have.
func TestSerialStages(t *testing.T) {
	wanted(t)
	binary := buildProfiled(t)
	table := "| request | GOMAXPROCS | a second | all three members, us |"
	for _, s := range serialStages {
		table += " " + s.name + " |"
	}
	table += " at most a second |\n" + strings.Repeat("|---", 5+len(serialStages)) + "|\n"
	for _, q := range []requests{{name: "etcd put", mix: "put"}, {name: "etcd get", mix: "get"}, {name: "ZooKeeper set", mix: "set"}, {name: "ZooKeeper get", mix: "get"}} {
		q.total = 200_000
		for _, processors := range []string{"1", "2", "16"} {
			t.Run(q.name+" "+processors, func(t *testing.T) {
				t.Setenv("GOMAXPROCS", processors)
				table += fmt.Sprintf("| %s | %s | %s\n", q.name, processors, serialCosts(t, binary, &q))
			})
		}
	}
	t.Log("cores:\n" + table)
}

// serialCosts makes the requests to a new cluster, and returns the cells of their row.
func serialCosts(t *testing.T, binary string, q *requests) string {
	members, stop := startProfiled(t, binary)
	who := &contestant{name: "okapi", members: members, zooKeeper: strings.HasPrefix(q.name, "ZooKeeper"), connections: 1000}
	p := q.plan(t, who, 0)
	if err := p.Fill(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, o := q.play(t, who, p)
	longest := make([]float64, len(serialStages))
	for _, profile := range stop() {
		top, err := exec.Command("go", "tool", "pprof", "-top", "-unit=us", "-nodefraction=0", profile).Output()
		if err != nil {
			t.Fatalf("read %s: %v", profile, err)
		}
		for i, s := range serialStages {
			longest[i] = max(longest[i], timeBelow(string(top), s.function)/float64(o.requests))
		}
	}
	cells := fmt.Sprintf("%.0f | %s |", r.Rate(r.All().Count()), digits(o.each()[serverCPU]))
	for _, us := range longest {
		cells += fmt.Sprintf(" %.2f |", us)
	}
	return cells + fmt.Sprintf(" %.0f |", 1e6/slices.Max(longest))
}

// timeBelow returns the time of a function with all that it calls, in µs, from the output of pprof -top.
func timeBelow(top, function string) float64 {
	found := regexp.MustCompile(`(?m)([\d.]+)us +\S+% +\S+/` + regexp.QuoteMeta(function) + `( \(inline\))?$`).FindStringSubmatch(top)
	if found == nil {
		return 0 // The profile has no sample of the function.
	}
	us, _ := strconv.ParseFloat(found[1], 64) // The pattern has only digits.
	return us
}
